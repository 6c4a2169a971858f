import { expect, test } from 'vitest';
import { backup } from '../../src/cli/commands/backup.ts';
import { recover } from '../../src/cli/commands/recover.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { run } from '../../src/cli/run/run.ts';

type Command = (word: string, settings: Settings) => Promise<number>;

const runNothing: Command = (word, settings) => run('NAME', [word], settings);
const commands: readonly (readonly [name: string, message: string, Command, flags: Record<string, unknown>])[] = [
  ['backup', 'the file name is missing', backup, {}],
  ['backup --inspect', 'the file name is missing', backup, { inspect: true }],
  ['recover', 'the source is empty', recover, {}],
  ['run NAME --', 'no command', runNothing, {}],
];

test.each(commands)(
  'the command lockd %s reports a missing argument if it gets an empty string, as from an unset shell variable',
  async (_name, message, command, flags) => {
    await expect(command('', new Settings(flags, {}))).rejects.toMatchObject({
      exitCode: 64,
      message: expect.stringContaining(message) as string,
    });
  },
);
