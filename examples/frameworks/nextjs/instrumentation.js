export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { getLocks } = await import('./lib/locks.js');
    const { closeOnSignals } = await import('./lib/shutdown.js');
    const { scheduleJobs } = await import('./lib/jobs.js');
    const locks = await getLocks();
    const jobs = [];
    if (process.env.NODE_ENV === 'production') closeOnSignals(locks, jobs);
    await locks.cluster.settled();
    jobs.push(...scheduleJobs(locks));
  }
}
