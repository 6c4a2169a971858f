// Runs an application that calls embed({ peers: 'this-machine' }) under PM2: pm2 start ecosystem.config.cjs
//
// The application must:
// - call process.send('ready') after `await locks.cluster.settled()`;
// - on SIGINT, stop accepting work, await locks.close(), and exit.
module.exports = {
  apps: [
    {
      name: 'shop',
      script: './server.js',
      exec_mode: 'cluster',
      instances: 4,
      // `pm2 reload` stops an old process only after its replacement can get locks.
      wait_ready: true,
      listen_timeout: 30_000,
      // PM2 sends SIGKILL this long after SIGINT. It must exceed the `drain` of close() plus `releaseTimeout`, because a
      // killed process keeps its locks until its session expires. The default is 1.6 s.
      kill_timeout: 30_000,
    },
  ],
};
