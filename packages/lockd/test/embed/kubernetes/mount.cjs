// Preloaded into a process, this stands in for the kubelet's mount of the service account, which would need root.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const { realpathSync } = fs;
const redirect = (path) => (String(path).startsWith('/var/run/secrets/') ? process.env.TEST_SERVICE_ACCOUNT : path);
fs.realpathSync = Object.assign((path, options) => realpathSync(redirect(path), options), realpathSync);
syncBuiltinESMExports();
