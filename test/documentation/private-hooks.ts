/**
 * lockd relies on these undocumented members, messages and formats of Node.js and of libraries, because no public API
 * does their job. An update can change them without notice, so each has a `check`: a test that uses the real runtime or
 * library. Avoid adding one. If you must, list it here, and give the reason in a comment in its `source`.
 */
export const PRIVATE_HOOKS: readonly { readonly hook: string; readonly source: string; readonly check: string }[] = [
  // Node.js
  {
    hook: 'httpAllowHalfOpen',
    source: 'packages/lockd/src/gateway/listener.ts',
    check: 'packages/lockd/test/gateway/http/requests.test.ts',
  },
  {
    hook: '_handle',
    source: 'packages/lockd/src/gateway/listener.ts',
    check: 'packages/lockd/test/gateway/listener.test.ts',
  },
  // `_handle` of stdout and stderr, and its `setBlocking`
  {
    hook: '_handle',
    source: 'packages/lockd/src/cli/run/shared-output.ts',
    check: 'packages/lockd/test/cli/run/run.slow.test.ts',
  },
  // `write` of `process.stderr`, replaced in `lockd run`
  {
    hook: 'write',
    source: 'packages/lockd/src/cli/run/shared-output.ts',
    check: 'packages/lockd/test/cli/run/run.slow.test.ts',
  },
  {
    hook: 'shouldKeepAlive',
    source: 'packages/lockd/src/frameworks/keep-alive.ts',
    check: 'packages/lockd/test/frameworks/shutdown.test.ts',
  },
  // The experimental diagnostics channel `http.server.request.start`, and that it precedes the event `request`
  {
    hook: 'http.server.request.start',
    source: 'packages/lockd/src/frameworks/app-servers.ts',
    check: 'packages/lockd/test/frameworks/shutdown.test.ts',
  },
  // That Node.js reads the public `aborted` and `reason` of a signal, which lockd overrides
  {
    hook: 'aborted',
    source: 'packages/client/src/locks/listened-signal.ts',
    check: 'packages/lockd/test/with-clients/locks/leftovers.test.ts',
  },
  // `noProcessWarnings` of `process`
  {
    hook: 'noProcessWarnings',
    source: 'packages/lockd/src/embed/app-thread/several-machines/exit-warning.ts',
    check: 'packages/lockd/test/embed/app-thread/several-machines/exit-warning.test.ts',
  },
  // `bound #` in the names of the fake timers of `node:test`
  {
    hook: 'bound #',
    source: 'packages/lockd/src/support/fake-timers.ts',
    check: 'test/distribution/beside-tools.test.mjs',
  },
  {
    hook: 'addRequest',
    source: 'packages/client/src/connection/websocket-transport.ts',
    check: 'packages/lockd/test/node/client-options.test.ts',
  },
  // `uv_cwd` as the system call of an error
  {
    hook: 'uv_cwd',
    source: 'packages/lockd/src/storage/installation.ts',
    check: 'test/distribution/replaced-package.test.mjs',
  },
  // `socket hang up`, and the messages of OpenSSL
  {
    hook: 'socket hang up',
    source: 'packages/client/src/settings/endpoints.ts',
    check: 'packages/lockd/test/node/tls.slow.test.ts',
  },
  // Libraries of the application
  // `__MSW_INTERNAL_CONNECTION_CONTEXT`, and the prototypes of a mocked `ClientRequest`
  {
    hook: '__MSW_INTERNAL_CONNECTION_CONTEXT',
    source: 'packages/client/src/node/direct.ts',
    check: 'test/distribution/beside-tools.test.mjs',
  },
  // `_isMockFunction` of Jest, and the originals and `attachedInterval` in Sinon's `clock`
  {
    hook: '_isMockFunction',
    source: 'packages/lockd/src/support/fake-timers.ts',
    check: 'test/distribution/beside-tools.test.mjs',
  },
  // `_setImmediate` in Sinon's `clock`
  {
    hook: '_setImmediate',
    source: 'packages/client/src/time/clock.ts',
    check: 'packages/client/test/time/clock.test.ts',
  },
  // `_setImmediate` in Sinon's `clock`
  {
    hook: '_setImmediate',
    source: 'packages/raft/src/testing/clock.ts',
    check: 'test/distribution/beside-tools.test.mjs',
  },
  // `pino.messageKey` and two other symbols of pino, and the members of a winston logger
  {
    hook: 'pino.messageKey',
    source: 'packages/client/src/api/log/log-adapter.ts',
    check: 'packages/lockd/test/support/log-adapter.test.ts',
  },
  // `is locked` in a message of SQLite
  {
    hook: 'is locked',
    source: 'packages/client/src/fencing/errors.ts',
    check: 'packages/client/test/fencing/sql-fence.test.ts',
  },
  // The method with which pg fails a cursor or a stream
  {
    hook: 'handleError',
    source: 'packages/client/src/fencing/pg-pool.ts',
    check: 'packages/client/test/fencing/libraries.slow.test.ts',
  },
  // The Lua scripts of `redlock` and similar libraries
  {
    hook: 'redlock',
    source: 'packages/client/src/redis/scripts.ts',
    check: 'packages/lockd/test/redis/libraries.slow.test.ts',
  },
  // `onClose` of avvio, called on Fastify during its shutdown
  {
    hook: 'onClose',
    source: 'packages/lockd/src/frameworks/fastify-close-order.ts',
    check: 'test/distribution/framework-shutdown.test.mjs',
  },
  // `close` of the HTTP adapter of NestJS, replaced at shutdown
  {
    hook: 'close',
    source: 'packages/lockd/src/frameworks/nestjs-hooks.ts',
    check: 'test/distribution/framework-shutdown.test.mjs',
  },
  // `beforeClose` of the HTTP adapter of NestJS 12, replaced at startup
  {
    hook: 'beforeClose',
    source: 'packages/lockd/src/frameworks/nestjs-hooks.ts',
    check: 'test/distribution/framework-shutdown.test.mjs',
  },
  // `close` of Fastify in NestJS 12, replaced at shutdown
  {
    hook: 'close',
    source: 'packages/lockd/src/frameworks/fastify-early-close.ts',
    check: 'test/distribution/framework-shutdown.test.mjs',
  },
  // `NEXT_PHASE` of Next.js, which the test only simulates
  {
    hook: 'NEXT_PHASE',
    source: 'packages/lockd/src/embed/app-thread/options.ts',
    check: 'packages/lockd/test/embed/app-thread/options.test.ts',
  },
  {
    hook: '__webpack_require__',
    source: 'packages/lockd/src/package-index.ts',
    check: 'test/distribution/other-name.test.mjs',
  },
  // Bundled libraries. Their versions are pinned, so these can break only when lockd updates them.
  // `request` of `node:http`, replaced while ws constructs a socket
  { hook: 'request', source: 'packages/client/src/node/direct.ts', check: 'test/distribution/beside-tools.test.mjs' },
  // `subprotocol` in a message of ws
  {
    hook: 'subprotocol',
    source: 'packages/lockd/src/embed/discovery/dial.ts',
    check: 'packages/lockd/test/embed/discovery/dial.test.ts',
  },
  // `too many arguments` and other messages of commander
  {
    hook: 'too many arguments',
    source: 'packages/lockd/src/cli/usage-hints.ts',
    check: 'packages/lockd/test/cli/usage-hints.test.ts',
  },
  // `no space left on device` and other system errors in LevelDB's messages
  {
    hook: 'no space left on device',
    source: 'packages/raft/src/log/storage-error.ts',
    check: 'packages/raft/test/log/damage/full-volume.test.ts',
  },
  // `Corruption` in LevelDB's messages and in its file `LOG`
  {
    hook: 'Corruption',
    source: 'packages/raft/src/log/level-disk.ts',
    check: 'packages/raft/test/log/damage/leveldb-files.slow.test.ts',
  },
  // The records of LevelDB's `MANIFEST` and write-ahead files, with their CRC-32C
  {
    hook: 'MANIFEST',
    source: 'packages/raft/src/log/level-tail.ts',
    check: 'packages/raft/test/log/damage/power-failure.test.ts',
  },
  // The open write-ahead file of `LevelDB`
  { hook: 'LevelDB', source: 'packages/raft/src/log/log-room.ts', check: 'packages/raft/test/log/log-room.test.ts' },
  // The loaders of `classic-level` and msgpackr, and the `require` calls of ws
  { hook: 'classic-level', source: 'scripts/package/replacements.ts', check: 'test/distribution/packages.test.mjs' },
];
