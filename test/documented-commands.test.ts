import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterEach, expect, test, vi } from 'vitest';
import { COMMANDS as STUBS } from '../packages/lockd/src/cli/command-table.ts';
import { main } from '../packages/lockd/src/cli/main.ts';
import { codeSpansOf, pages, snippetsOf } from './documentation/pages.ts';
import { commandsOf } from './documentation/shell.ts';

// Replace every command with a stub, so that only the real argument parser runs.
vi.mock(import('../packages/lockd/src/cli/command-table.ts'), async (original) => {
  const load = () => Promise.resolve(() => Promise.resolve(0));
  const { COMMANDS } = await original();
  return { COMMANDS: COMMANDS.map((command) => (command.load === undefined ? command : { ...command, load })) };
});

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const LOCKD = 'packages/lockd/bin/lockd.js';

/** Other programs that a page may tell a reader to run. */
const PROGRAMS = new Set([
  ...['.', 'cd', 'echo', 'export', 'for', 'kill', 'set', 'trap', 'unset', 'wait'],
  ...['chmod', 'chown', 'cp', 'find', 'grep', 'install', 'mkdir', 'mv', 'rm', 'sh', 'sleep', 'tar'],
  ...['apt-get', 'curl', 'openssl', 'scp', 'ssh', 'sudo', 'systemctl', 'useradd'],
  ...['docker', 'fly', 'kubectl', 'lockd-backup', 'node', 'npm', 'npx', 'pnpm', 'yarn'],
]);

/** The commands in a page's shell blocks and inline code. Optional arguments in brackets are included. */
function commandsIn(page: string, text: string): string[][] {
  const scripts = snippetsOf(page, text).filter(({ language }) => language === 'sh');
  const spans = codeSpansOf(text)
    .filter((code) => /^(?:sudo )?(?:node_modules\/\.bin\/)?(?:lockd|node|npm|npx) \S/.test(code))
    .map((code) => code.replaceAll(/\[options\] |[[\]…]/g, ''));
  return [...scripts.map((script) => script.text.replaceAll(' …', '')), ...spans].flatMap(commandsOf);
}

/** Returns what is wrong with a command; undefined if a reader can run it. */
async function problemOf(command: readonly string[]): Promise<string | undefined> {
  const [path = '', ...words] = command[0] === 'sudo' ? command.slice(1) : command;
  const program = path.replace('node_modules/.bin/', '');
  const isLockd = program === 'lockd' || (program === 'node' && words[0] === LOCKD);
  if (isLockd) {
    const args = program === 'lockd' ? words : words.slice(1);
    const told: string[] = [];
    vi.spyOn(process.stderr, 'write').mockImplementation((text) => told.push(String(text)) > 0);
    vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    const exitCode = await main(args);
    vi.restoreAllMocks();
    // Accept a usage error if the text only names a command or flag, as in `lockd member add` or `lockd run --key`.
    const isName = args.every((word) => /^[a-z-]+$/.test(word));
    return exitCode === 0 || (isName && !told.join('').includes('unknown')) ? undefined : told.join('');
  }
  if (!PROGRAMS.has(program)) return 'an unknown program';
  const paths = words.filter((word) => /^(?:bench|examples|packages|scripts|test)\/[\w./-]+$/.test(word));
  const missing = paths.filter((path) => !existsSync(`${ROOT}/${path}`));
  return missing.length === 0 ? undefined : `there is no ${missing.join(', ')}`;
}

afterEach(() => vi.restoreAllMocks());

test.each([...pages])(
  'the commands in the documentation file %s use only arguments and flags that exist',
  async (page, text) => {
    const problems: string[] = [];
    for (const command of commandsIn(page, text)) {
      const problem = await problemOf(command);
      if (problem !== undefined) problems.push(`${command.join(' ')}: ${problem}`);
    }
    expect(problems).toEqual([]);
  },
);

async function helpOf(...words: string[]): Promise<string> {
  const printed: string[] = [];
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => printed.push(String(text)) > 0);
  await main([...words, '--help']);
  return printed.join('');
}

test('lockd --help lists every command under a task, and names --peers', async () => {
  const help = await helpOf();
  expect(help).toMatch(/^Back up and recover:\n {2}backup /m);
  expect(help).not.toMatch(/^Commands:/m);
  expect(help).toContain('--peers this-machine');
});

test.each(STUBS.map(({ name }) => name))(
  'the help of lockd %s has an example that the parser accepts',
  async (name) => {
    const help = (await helpOf(...name.split(' '))).replaceAll(/\\\n +/g, '');
    // Several spaces separate an example from its explanation.
    const examples = [...help.matchAll(/^ {2}(lockd .*?)(?: {2}|$)/gm)].map(([, line]) => line as string);
    expect(examples.filter((line) => line.startsWith(`lockd ${name} `))).not.toEqual([]);
    for (const [, ...args] of examples.flatMap(commandsOf)) expect([args, await main(args)]).toEqual([args, 0]);
  },
);

test('the check of documented commands detects misspelled flags, unknown commands and missing files', async () => {
  const page = [
    '```sh',
    "A=1 lockd run x --nonblok -- sh -c 'a; b' # says why",
    'lockd start --name n1 \\',
    '  --data-dirs x && lockd status',
    '```',
    'Run `lockd inspect`, `lockd inspekt`, `node examples/gone.js`, or `lockd member move NAME [--force]`.',
  ].join('\n');
  const commands = commandsIn('docs/x.md', page);
  expect(commands[0]).toEqual(['lockd', 'run', 'x', '--nonblok', '--', 'sh', '-c', 'a; b']);
  const areRight: boolean[] = [];
  for (const command of commands) areRight.push((await problemOf(command)) === undefined);
  expect(areRight).toEqual([false, false, true, true, false, false, false]);
});
