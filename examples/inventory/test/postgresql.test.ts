import { type DatabaseServer, installedServers, startServer } from '@lockd/example-databases';
import { expectStory } from '@lockd/example-support/story';
import { afterAll, beforeAll, describe } from 'vitest';

const program = installedServers().find(({ name }) => name === 'PostgreSQL');

describe.skipIf(program === undefined)('the inventory example on PostgreSQL (skipped unless it is installed)', () => {
  let server: DatabaseServer | undefined;
  beforeAll(async () => {
    server = program && (await startServer(program));
  }, 120_000);
  afterAll(() => server?.stop());

  expectStory(
    new URL('../main.ts', import.meta.url),
    () => [`postgres:///postgres?user=postgres&host=${server?.socket}`],
    ['LOCKD_LOST'],
  );
});
