import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { programVersion } from '../measure/machine.ts';

/** Wraps the calls with which LevelDB, Redis and Node.js make data durable. */
const SOURCE = `
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long slowly(long call, int file, const void *bytes, size_t count, off64_t offset) {
  struct timespec due;
  clock_gettime(CLOCK_MONOTONIC, &due);
  due.tv_sec += (due.tv_nsec + SYNC_NS) / 1000000000;
  due.tv_nsec = (due.tv_nsec + SYNC_NS) % 1000000000;
  long result = syscall(call, file, bytes, count, offset);
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL) == EINTR) {}
  return result;
}

int fsync(int file) { return slowly(SYS_fsync, file, NULL, 0, 0); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file, NULL, 0, 0); }

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t offset) {
  if (fcntl(file, F_GETFL) & O_DSYNC) return slowly(SYS_pwrite64, file, bytes, count, offset);
  return syscall(SYS_pwrite64, file, bytes, count, offset);
}
`;

/** Calls `action`. In every process that it starts, a sync takes at least `syncMs`. */
export async function withSlowSyncs<Value>(
  directory: string,
  syncMs: number,
  action: () => Promise<Value>,
): Promise<Value> {
  if (process.platform !== 'linux' || programVersion('cc', ['--version']) === undefined)
    throw new Error('delaying syncs needs Linux and a C compiler (Debian: apt-get install gcc libc6-dev)');
  const library = join(directory, 'slow-syncs.so');
  const flags = ['-shared', '-fPIC', `-DSYNC_NS=${Math.round(syncMs * 1e6)}L`];
  execFileSync('cc', [...flags, '-o', library, '-x', 'c', '-'], { input: SOURCE });
  const before = process.env['LD_PRELOAD'] ?? '';
  process.env['LD_PRELOAD'] = `${library} ${before}`;
  try {
    // The loader skips a library that it cannot load, and the figures would then be those of this machine's disk.
    if (!execFileSync('cat', ['/proc/self/maps']).includes('slow-syncs.so'))
      throw new Error(`cannot preload ${library}: choose a --data-dir without spaces, on a disk that allows programs`);
    return await action();
  } finally {
    process.env['LD_PRELOAD'] = before;
  }
}
