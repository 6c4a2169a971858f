import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';

/** Archives the manifests and the ES module declarations of the packages in `folder`'s `node_modules`. */
export function keepTypes(folder, archive) {
  const files = readdirSync(folder, { recursive: true }).filter((file) =>
    /^node_modules\/(?:@lockd\/)?\w+\/(?:package\.json|dist\/(?!types-cjs\/).*\.d\.ts)$/.test(file),
  );
  execFileSync('tar', ['-czf', archive, '-C', folder, ...files.sort((a, b) => a.localeCompare(b))]);
}
