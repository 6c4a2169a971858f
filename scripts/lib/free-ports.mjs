import { createServer } from 'node:net';

/** Finds six consecutive ports on which nobody listens, and returns the first. */
export async function freePorts() {
  for (let first = 20_000 + (process.pid % 10_000); ; first += 6) {
    const free = await Promise.all(
      [0, 1, 2, 3, 4, 5].map(
        (at) =>
          new Promise((resolve) => {
            const probe = createServer();
            probe.once('error', () => resolve(false));
            probe.listen(first + at, '127.0.0.1', () => probe.close(() => resolve(true)));
          }),
      ),
    );
    if (free.every(Boolean)) return first;
  }
}
