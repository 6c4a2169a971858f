import { bugNamed, PLANTED_BUGS } from './bugs.ts';
import { editOnLoad } from './edit.ts';

/**
 * Injects the named bug into the modules that this process loads from now on. If there is no such bug, prints the known
 * ones and returns false.
 */
export function plant(name: string): boolean {
  const bug = bugNamed(name);
  if (bug === undefined) {
    const list = PLANTED_BUGS.map((known) => `  ${known.name.padEnd(34)} ${known.what}`).join('\n');
    if (name === 'list') process.stdout.write(`planted bugs:\n${list}\n`);
    else process.stderr.write(`there is no bug called ${name}; planted bugs:\n${list}\n`);
    process.exitCode = name === 'list' ? 0 : 2;
    return false;
  }
  editOnLoad(bug.edits);
  return true;
}
