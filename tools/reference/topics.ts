export interface Topic {
  readonly page: string;
  readonly title?: string;
  readonly introduction?: string;
  /** The declarations with which the page begins. The others are sorted by kind and name. */
  readonly first?: readonly string[];
}

/** The page of each entry point. */
export const MODULES: Record<string, Topic> = {
  lockd: {
    page: 'lockd.md',
    title: 'lockd (embed)',
    introduction:
      'The module `lockd` runs the lock service inside your application. Most programs need only [`embed`](#embed), which returns a [client](client/lock-client.md) with `withLock`, `schedule` and all other calls. [Choosing a setup](../deploy/choosing.md) shows which options your platform needs.',
    first: ['embed', 'EmbedOptions', 'EmbeddedClient', 'EmbeddedCloseOptions', 'EmbeddedCluster', 'createNode'],
  },
  'lockd/client': {
    page: 'client.md',
    introduction:
      'The SDK has the calls for locks, jobs and coordination. You get its client from [`embed`](lockd.md#embed), or from [`connect`](client/connecting.md#connect) if the cluster runs elsewhere. The [guides](../README.md) show how the calls fit together.',
  },
  'lockd/fastify': {
    page: 'fastify.md',
    introduction:
      'This module adds a client to Fastify, and closes it at shutdown. See the [web service](../guides/web-service.md), and the [rules of the shutdown](../guides/shutdown.md#rules).',
    first: ['lockdPlugin', 'LockdPluginOptions'],
  },
  'lockd/nestjs': {
    page: 'nestjs.md',
    introduction:
      'This module lets NestJS inject a client, and closes it at shutdown. See the [guide to NestJS](../guides/nestjs.md), and the [rules of the shutdown](../guides/shutdown.md#rules).',
    first: ['LockdModule', 'LockdModuleOptions'],
  },
  'lockd/shutdown': {
    page: 'shutdown.md',
    introduction:
      'This module closes your HTTP servers and then a client, in Express, Hono, Koa, Next.js or plain Node.js, and ends the process after a signal. See the [guide](../guides/shutdown.md).',
    first: ['createShutdown', 'CreateShutdownOptions', 'exitOnSignals', 'ExitOptions'],
  },
  'lockd/fencing': {
    page: 'fencing.md',
    introduction:
      'This module lets a SQL database reject the writes of a process that has lost its lock. The [guide to fencing](../guides/fencing.md) has complete programs.',
    first: ['sqlFence', 'SqlFenceOptions', 'SqlFence'],
  },
  'lockd/redis': {
    page: 'redis.md',
    introduction:
      'This module lets Redlock and similar libraries keep their locks in lockd. See the [guide to migrating](../guides/migrating.md), and the [supported libraries and commands](../reference/redis.md).',
    first: ['redisForLocks', 'RedisForLocksOptions'],
  },
  'lockd/testing': {
    page: 'testing.md',
    introduction:
      'This module gives your tests a cluster in memory, with a virtual clock. The [guide to testing](../guides/testing.md) has complete tests.',
    first: ['testCluster', 'TestClusterOptions'],
  },
};

/** The pages of the SDK's reference. A declaration goes to the first topic whose pattern matches its name. */
export const TOPICS: readonly (Topic & { readonly names: RegExp })[] = [
  {
    page: 'client/connecting.md',
    title: 'Connecting',
    first: ['connect', 'ConnectOptions'],
    names: /^(?:connect$|ConnectOptions|Log|Tls|[eE]ndpoint)/,
  },
  {
    page: 'client/lock-client.md',
    title: 'The client',
    names: /^(?:LockClient|ClientEvents|(?:Call|Close|Force)Options|Duration|Period)$/,
  },
  {
    page: 'client/locks.md',
    title: 'Locks',
    first: ['AcquireLockOptions', 'HeldLock'],
    names: /^(?:HeldLock|Acquire|Release|LockBody|LockState|Keyed|WebLock)/,
  },
  {
    page: 'client/jobs.md',
    title: 'Schedules and jobs',
    first: ['ScheduleOptions', 'ScheduledJob', 'Tick', 'EachOptions'],
    names: /^(?:(?:Forget|Pause|Resume)?Schedule|Tick|Each|Retry|Rerun|CronJob|Once)/,
  },
  {
    page: 'client/coordination.md',
    title: 'Semaphores, limiters, elections, spreads and latches',
    names: /^(?:Semaphore|Limiter|Permit|Revoke|Election|Candidate|Spread|Latch)/,
  },
  {
    page: 'client/errors.md',
    title: 'Errors',
    first: ['LockdError'],
    names: /Error|Reason$|^(?:LockLost|Outcome)$/,
  },
  { page: 'client/inspection.md', title: 'Inspection, status and diagnostics', names: /./ },
];

/** Exports that applications do not write or call themselves. Their docstrings are in the type declarations. */
export const OMITTED = [
  'Clock',
  'Connection',
  'ConnectionHandler',
  'EndpointsFunction',
  'ErrorCode',
  'Guarded',
  'Instant',
  'LatchWaiterInfo',
  'LogFields',
  'LogLevel',
  'Random',
  'SemaphoreInfo',
  'Transport',
  'WebSocketTransportOptions',
  'createLogger',
  'silentLogger',
  'webSocketTransport',
];

/** Declarations whose members are replaced by a sentence. */
export const SUMMARIZED: Record<string, string> = {
  Logger: 'It has the methods `debug`, `info`, `warn` and `error`, each with a message and optional fields.',
  NodeConfiguration:
    '`name`, `dataDir`, `listenClient`, `listenPeer` and `initialCluster` are required. The fields correspond to the flags of [`lockd start`](cli.md#lockd-start), and the type declarations describe each.',
  NodeStatus: 'The type declarations describe its fields.',
};

export const topicOf = ({ name }: { readonly name: string }): Topic | undefined =>
  TOPICS.find(({ names }) => names.test(name));
