import { spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

// Turn off Chromium's background traffic, so that it connects only to the test page.
const FLAGS = [
  '--headless',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/**
 * The path of the browser's executable, or undefined if none is on PATH. Chrome comes first, because on Ubuntu 24.04
 * AppArmor allows its sandbox, but aborts the Chromium of GitHub's runners.
 */
export const chromium = onPath('google-chrome') ?? onPath('chromium');

/** Opens a page in Chromium, with its profile in the folder `profile`. Returns a function that closes it. */
export function openPage(address: string, profile: string): () => Promise<void> {
  if (chromium === undefined) throw new Error('there is no Chromium on PATH');
  // Chromium does not start as root without this flag.
  const asRoot = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  const browser = spawn(chromium, [...FLAGS, ...asRoot, `--user-data-dir=${profile}`, address], { stdio: 'ignore' });
  const ended = new Promise((resolve) => browser.once('exit', resolve));
  return async () => {
    browser.kill();
    await ended;
  };
}

function onPath(name: string): string | undefined {
  const candidates = (process.env['PATH'] ?? '').split(delimiter).map((folder) => join(folder, name));
  return candidates.find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
