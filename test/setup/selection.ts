// Which test files each command selects. test/guarantees.test.ts checks what every commit must still run.

/** Files that `npm test` loads only with `--thorough`. Single tests get the tag `thorough` instead. */
export const thorough = [
  'bench/test/{pipeline,scratch}.test.ts',
  'jepsen-style-tests/test/{check-command,leftovers,linearizability-differential,namespaces}.test.ts',
  'jepsen-style-tests/test/sim/{programs,raft,service}.test.ts',
  'packages/client/test/api/web-locks.test.ts',
  'packages/client/test/session/older-copy.test.ts',
  'packages/lockd/test/cli/full-node.test.ts',
  'packages/lockd/test/cli/commands/{backup,reservations}.test.ts',
  'packages/lockd/test/embed/thread-bridge/not-admitted.test.ts',
  'packages/lockd/test/crashes/crash-witness.test.ts',
  'packages/lockd/test/lock-table/state/queue-index.test.ts',
  'packages/lockd/test/node/{disk-handover,replace,scaling}.test.ts',
  'packages/lockd/test/testing/{coming-from,scheduler-recipes}.test.ts',
  'packages/lockd/test/with-clients/{calls/round-trips,spread/spread-faults}.test.ts',
  'packages/raft/test/readme.test.ts',
  'packages/raft/test/log/damage/{full-volume,power-failure}.test.ts',
  'test/{released-types,unloading-page}.test.ts',
];

/** Files that test the bundle itself, or that take much longer than bundling. */
export const withBundle = [
  'packages/lockd/test/bundle.test.ts',
  'packages/lockd/test/embed/thread-bridge/{compile-cache,environments}.test.ts',
  '**/*.slow.test.ts',
  '{examples,test/distribution}/**',
];

/** Files that need FULL_TESTS=1, which `.ci/run --full` sets. Single tests get the tag `full` instead. */
export const full = [
  // Tests of the tools for tests, benchmarks and releases.
  'bench/test/contention.slow.test.ts',
  'bench/test/cost.slow.test.ts',
  'bench/test/crash.slow.test.ts',
  'bench/test/embedded-gaps.slow.test.ts',
  'bench/test/fleet.slow.test.ts',
  'bench/test/paired.slow.test.ts',
  'jepsen-style-tests/test/embedded-run.slow.test.ts',
  'jepsen-style-tests/test/sim/planted.slow.test.ts',
  'jepsen-style-tests/test/sim/shrink-planted.slow.test.ts',
  'test/distribution/other-name.test.mjs',
  'test/distribution/reproducible.test.mjs',

  // Tests with other products.
  'examples/inventory/test/postgresql.test.ts',
  'jepsen-style-tests/test/acceptance/galera.slow.test.ts',
  'packages/client/test/fencing/libraries.slow.test.ts',
  'packages/lockd/test/embed/kubernetes/api-server.slow.test.ts',
  'packages/lockd/test/embed/kubernetes/manifests.slow.test.ts',
  'packages/lockd/test/embed/process-managers.slow.test.ts',
  'packages/lockd/test/gateway/http/guide.slow.test.ts',
  'packages/lockd/test/gateway/proxies.slow.test.ts',
  'packages/lockd/test/metrics/prometheus.slow.test.ts',
  'packages/lockd/test/redis/differential.slow.test.ts',
  'packages/lockd/test/redis/libraries.slow.test.ts',
  'packages/lockd/test/redis/migration.slow.test.ts',
  'packages/lockd/test/redis/node-redis.slow.test.ts',
  'test/distribution/beside-tools.test.mjs',
  'test/distribution/deployment.test.mjs',
  'test/distribution/frameworks.test.ts',
  'test/distribution/runtimes.test.mjs',
  'test/distribution/second-signal.test.mjs',
  'test/distribution/web-service.test.mjs',

  // Repeats with the last release, at a larger size, in a browser, or with real processes instead of simulated ones.
  'bench/test/limits.slow.test.ts',
  'examples/billing/test/story.test.ts',
  'examples/inventory/test/story.test.ts',
  'examples/nightly-job/test/story.test.ts',
  'examples/rate-limit/test/story.test.ts',
  'jepsen-style-tests/test/acceptance/copies.slow.test.ts',
  'jepsen-style-tests/test/acceptance/disks.slow.test.ts',
  'jepsen-style-tests/test/acceptance/ending-sessions.slow.test.ts',
  'jepsen-style-tests/test/real-run.slow.test.ts',
  'jepsen-style-tests/test/sim/skipped-parts.slow.test.ts',
  'packages/client/test/jobs/many-jobs.slow.test.ts',
  'packages/lockd/test/cli/commands/fail-tick.slow.test.ts',
  'packages/lockd/test/cli/incidents.slow.test.ts',
  'packages/lockd/test/dashboard/command.slow.test.ts',
  'packages/lockd/test/dashboard/dashboard.slow.test.ts',
  'packages/lockd/test/dashboard/schedule.slow.test.ts',
  'packages/lockd/test/dashboard/schedules.slow.test.ts',
  'packages/lockd/test/node/deoptimizations.slow.test.ts',
  'packages/raft/test/log/large-log.slow.test.ts',
  'test/distribution/busy-process.test.mjs',
  'test/distribution/replaced-package.test.mjs',
  'test/distribution/standalone.test.mjs',
];
