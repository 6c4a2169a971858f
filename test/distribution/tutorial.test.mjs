// Follows docs/tutorial.md in an empty directory, with the packed archive and on free ports.
//
// Each fenced block applies to the terminal that the text mentioned last ("terminal 2"):
// - `js` is saved under the name in its first line.
// - `sh` is run. It must exit with 0, unless a `text` block follows it directly: then it may keep running.
// - `text` lists lines that the terminal must print, apart from IDs, node names, host names and seconds.
// "Press Enter" in the text before a block sends a newline first.

import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { root } from '../../scripts/lib/root.mjs';
import { until as poll, reservePorts } from '../../tools/testkit/index.js';
import { archives } from './archive.ts';

const STEP_TIMEOUT_MS = 120_000;
const BLOCK = /(?<prose>[^]*?)^```(?<language>\w+)\n(?<text>[^]*?)^```$/gm;
/** The placeholders in the tutorial's commands, with the patterns that find their values in earlier output. */
const PLACEHOLDERS = { ALICE_PID: /alice \(pid (\d+)\)/, LEADER_PID: /pid (\d+) +\(leader\)/ };

let work;
let project;
const port = await reservePorts(6);
const env = {
  ...process.env,
  LOCKD_CLIENT_PORT: `${port}`,
  LOCKD_PEER_PORT: `${port + 3}`,
  LOCKD_ENDPOINTS: [0, 1, 2].map((at) => `127.0.0.1:${port + at}`).join(','),
};
/** Every command that was started: `{ terminal, child, output, exit }`. */
const commands = [];
const latestIn = (terminal) => commands.findLast((command) => command.terminal === terminal);

test('every step of the tutorial succeeds and prints what the page shows', async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-tutorial-'));
  project = join(work, 'lockd-tutorial');
  try {
    await follow(readFileSync(join(root, 'docs/tutorial.md'), 'utf8'));
  } finally {
    for (const { child, exit } of commands) if (exit === undefined) process.kill(-child.pid, 'SIGTERM');
    await until('the commands to stop', () => commands.every(({ exit }) => exit !== undefined));
    rmSync(work, { recursive: true, force: true });
  }
});

async function follow(page) {
  const blocks = [...page.matchAll(BLOCK)].map(({ groups }) => groups);
  let terminal;
  for (const [at, { prose, language, text }] of blocks.entries()) {
    terminal = [...prose.matchAll(/terminal (\d)/gi)].at(-1)?.[1] ?? terminal;
    if (/press Enter/i.test(prose)) latestIn(terminal).child.stdin.write('\n');
    if (language === 'js') save(text);
    else if (language === 'text') await expectLines(latestIn(terminal), text);
    else {
      const next = blocks[at + 1];
      await run(terminal, text, next?.language === 'text' && next.prose.trim() === '');
    }
  }
}

function save(program) {
  const [, name] = /^\/\/ (\S+)/.exec(program);
  writeFileSync(
    join(project, name),
    program.replaceAll(/:710([123])\b/g, (_all, node) => `:${port + Number(node) - 1}`),
  );
}

async function run(terminal, script, mayKeepRunning) {
  const previous = latestIn(terminal);
  await until(`the prompt of terminal ${terminal}`, () => previous === undefined || previous.exit !== undefined);
  const filledIn = script
    .replace('PATH/TO/lockd/dist', archives)
    .replaceAll(/\w+_PID/g, (name) => PLACEHOLDERS[name].exec(transcript())[1]);
  const child = spawn('sh', ['-ec', filledIn], { cwd: existsSync(project) ? project : work, env, detached: true });
  const command = { terminal, child, output: `$ ${filledIn}`, exit: undefined };
  commands.push(command);
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      command.output += text;
    });
  }
  child.once('close', (code, signal) => {
    command.exit = code ?? signal;
  });
  if (mayKeepRunning) return;
  await until(`the end of ${filledIn}`, () => command.exit !== undefined);
  if (command.exit !== 0) throw new Error(`a command exited with ${command.exit}:\n${command.output}`);
}

function expectLines(command, text) {
  const expected = linesOf(text.trimEnd());
  return until(`this output:\n${text}`, () => expected.every((line) => linesOf(command.output).includes(line)));
}

/** Splits a text into lines, and masks what differs from run to run. */
function linesOf(text) {
  return text.replaceAll(/\d{4,}|(?<=pid |\bn)\d+|[\d.]+(?= s\b)|(?<= on )\S+(?= \(pid )/g, '#').split('\n');
}

function transcript() {
  return commands.map(({ terminal, output }) => `── terminal ${terminal}\n${output}`).join('\n');
}

function until(what, condition) {
  return poll(what, condition, STEP_TIMEOUT_MS, 50).catch((error) => {
    throw new Error(`${error.message}\n${transcript()}`);
  });
}
