/** The pages of the SDK's reference. A declaration goes to the first topic whose pattern matches its name. */
export const TOPICS = [
  { page: 'client/connecting.md', title: 'Connecting', names: /^(?:connect$|ConnectOptions|Tls|[eE]ndpoint)/ },
  {
    page: 'client/lock-client.md',
    title: 'The client',
    names: /^(?:LockClient|ClientEvents|(?:Call|Close|Force)Options|Duration|Unit)$/,
  },
  {
    page: 'client/locks.md',
    title: 'Locks',
    names: /^(?:HeldLock|Acquire|Release|LockBody|LockState|TryResult|Busy|Keyed|WebLock|Callback)/,
  },
  { page: 'client/jobs.md', title: 'Schedules and jobs', names: /^(?:Schedule|ForgetSchedule|Tick|CronJob|Once)/ },
  {
    page: 'client/coordination.md',
    title: 'Semaphores, elections and latches',
    names: /^(?:Semaphore|Permit|Revoke|Election|Candidate|Latch)/,
  },
  { page: 'client/errors.md', title: 'Errors', names: /Error|ERROR|Reason$|^(?:LockLost|Outcome)$/ },
  {
    page: 'client/transports.md',
    title: 'Custom transports and clocks',
    names: /Transport|^(?:Connection|Clock|Instant|Random)/,
  },
  { page: 'client/inspection.md', title: 'Inspection, status and diagnostics', names: /./ },
];

export const topicOf = ({ name }) => TOPICS.find(({ names }) => names.test(name));
