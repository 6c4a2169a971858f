import type { ConnectOptions, DriverSpec, LockDriver, SectionDriver } from './driver.ts';
import { createMemoryDriver } from './memory-driver.ts';

/**
 * Connects the lock service driver that `spec` names. Drivers are imported on demand, so that a load generator loads
 * only the driver that it uses.
 */
export async function connectDriver(spec: DriverSpec, options: ConnectOptions): Promise<LockDriver> {
  switch (spec.type) {
    case 'lockd':
      return (await import('./lockd-driver.ts')).connectLockd(spec, options);
    case 'etcd':
      return (await import('./etcd-driver.ts')).connectEtcd(spec, options);
    case 'zookeeper':
      return (await import('./zookeeper-driver.ts')).connectZooKeeper(spec, options);
    case 'redis':
    case 'redlock':
      return (await import('./redis-driver.ts')).connectRedis(spec, options);
    case 'pipeline':
      return (await import('./pipeline-driver.ts')).connectPipeline(spec, options);
    case 'memory':
      return createMemoryDriver();
    default:
      throw new Error(`${spec.type} cannot acquire and release separately`);
  }
}

/** Like `connectDriver`, but also supports drivers that acquire and release in a single call, such as `withLock`. */
export async function connectAnyDriver(spec: DriverSpec, options: ConnectOptions): Promise<LockDriver | SectionDriver> {
  switch (spec.type) {
    case 'with-lock':
      return (await import('./section-drivers.ts')).connectWithLock(spec, options);
    case 'embedded':
      return (await import('./section-drivers.ts')).connectEmbedded(spec, options);
    case 'redlock-using':
    case 'redlock-unawaited':
      return (await import('./section-drivers.ts')).connectRedlock(spec, options);
    case 'redlock-on-lockd':
      return (await import('./section-drivers.ts')).connectRedlockOnLockd(spec, options);
    case 'proper-lockfile':
      return (await import('./section-drivers.ts')).connectLockfile(spec, options);
    case 'flock':
      return (await import('./section-drivers.ts')).connectFlock(spec);
    case 'postgresql':
      return (await import('./section-drivers.ts')).connectPostgresql(spec);
    default:
      return connectDriver(spec, options);
  }
}
