// A mock of the test cluster, which compiles only while `sleep` is a method. Never edit this file to make the check pass.
import type { TestCluster } from 'lockd/testing';

export const mock: Pick<TestCluster, 'sleep'> = { sleep: async (_ms: number) => {} };
