/** `lockd/testing`: a cluster for the tests of applications, in memory and in virtual time. */
import './refuse-jsdom.ts';

export { type TestCluster, type TestClusterOptions, type TestConnectOptions, testCluster } from './test-cluster.ts';
