import { Release } from '@lockd/testkit';
import { afterAll, test } from 'vitest';
import { checkRollingUpgrade } from '../support/rolling-upgrade.ts';

const release = new Release('8708b40');
afterAll(() => release.remove());

test('a rolling upgrade from 0.3.0, a rollback and a second upgrade lose no lock under load from old and new clients', async () => {
  await checkRollingUpgrade(release, 3);
}, 240_000);
