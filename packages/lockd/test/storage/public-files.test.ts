import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { publicFiles } from '../../src/storage/data-directory.ts';

test.skipIf(process.platform === 'win32')(
  'the check for world-readable secret files considers the modes of the files and their directories, and follows symlinks',
  () => {
    // On macOS, only its owner can enter $TMPDIR.
    const top = mkdtempSync('/tmp/lockd-public-');
    const folder = (name: string, mode: number): string => {
      const path = join(top, name);
      mkdirSync(path);
      chmodSync(path, mode);
      return path;
    };
    const file = (path: string, mode: number): string => {
      writeFileSync(path, 'secret');
      chmodSync(path, mode);
      return path;
    };
    try {
      chmodSync(top, 0o755);
      const [open, closed] = [folder('open', 0o755), folder('closed', 0o750)];
      const readable = file(join(open, 'readable'), 0o644);
      // Kubernetes mounts the files of a Secret as symbolic links.
      const link = join(closed, 'link');
      symlinkSync(readable, link);
      const others = [file(join(open, 'own'), 0o640), file(join(closed, 'hidden'), 0o644), join(open, 'gone')];
      expect(publicFiles([readable, link, ...others])).toEqual([readable, link]);
    } finally {
      rmSync(top, { recursive: true });
    }
  },
);
