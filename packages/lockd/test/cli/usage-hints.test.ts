import { expect, test } from 'vitest';
import { runMain } from '../support/run-main.ts';

test('lockd verify reports on stderr that the data directory does not exist', async () => {
  expect(await runMain('verify', '--data-dir', 'no such directory')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('does not exist'),
  });
});

test.each([
  ['restore locks.backup', 'use lockd recover'],
  ['stop', 'send it SIGTERM'],
  ['unlock a', 'lockd release NAME --force'],
  ['member rm n1', 'member remove'],
  ['sessions billing', 'has no filter'],
  ['history a --at 2026-01-31 03:10', "--at '…'"],
  ['history --prefix=billing/', 'takes no value'],
  ['history a --at 03:10 --since 1h', 'either --at'],
  ['history a --since 1M', 'write 1m for minutes'],
  ['history a --since 2026-01-02 --until 2026-01-01', 'after --until'],
  ['release a --force --reason it hangs', "--reason '…'"],
  ['ls --token hunter2', 'LOCKD_CREDENTIALS or --credentials'],
  ['ls --token=hunter2', 'LOCKD_CREDENTIALS or --credentials'],
  ['ls --json', '-o json'],
  ['ls --host x', '--endpoints HOST:PORT'],
  ['ls --prefix a', 'lockd ls [PREFIX]'],
  ['--endpoints x ls', 'after the command'],
  ['why my lock', 'quotes'],
  ['sessions end', 'lockd sessions end ID'],
  ['member add n2 10.0.0.1:1', '--peer HOST:PORT'],
  ['credential x --use a/ b/', 'Repeat the flag'],
  ['credential x --use a/,b/', '--use a/ --use b/'],
  ['credential x --use a/*', "--use '' for all locks"],
  ['statsu', 'Did you mean status?'],
])('the mistaken command line "lockd %s" exits with code 64, and prints a hint', async (line, remedy) => {
  const { code, stdout, stderr } = await runMain(...line.split(' '));
  expect([code, stdout, stderr]).toEqual([64, '', expect.stringContaining(remedy)]);
  expect(stderr).not.toMatch(/hunter2|mean (history|top)|uXXXX/);
});
