// A preload that makes `os.userInfo()` report ACCOUNT_HOME as the home directory, so that tests never write to the real
// one.
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';

os.userInfo = () => ({ username: 'tester', homedir: process.env.ACCOUNT_HOME });
syncBuiltinESMExports();
