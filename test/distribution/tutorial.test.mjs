// Follows docs/start/tutorial.md in an empty directory, with the packed archive and on free ports.
//
// Each fenced block applies to the terminal that the text mentioned last ("terminal 2"):
// - `ts` is saved under the name in its first line.
// - `sh` is run. It must exit with 0, unless a `text` block follows it directly: then it may keep running. After "repeat
//   this command", it is run until it exits with 0. A block of `export` lines applies to all later commands.
// - `text` lists lines that the terminal must print after the latest command or key, apart from what `linesOf` masks.
// A phrase of `KEYS`, followed by "in terminal 2", acts on that terminal's command.
//
// The buyers wait for Enter between their check and their sale, so the order of events does not depend on timing.

import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { until as poll, reservePorts } from '../../tools/testkit/index.ts';
import { installable } from './archive.ts';

const STEP_TIMEOUT_MS = 120_000;
const BLOCK = /(?<prose>[^]*?)^```(?<language>\w+)\n(?<text>[^]*?)^```$/gm;
/** The tutorial announces the warnings about a container, the new cluster and Alice's lost lock. */
const UNANNOUNCED_WARNING =
  /\[LOCKD_(?!NO_VOLUME|LOCAL_VOLUME|UNKNOWN_MOUNT|NO_QUORUM|CREATING_CLUSTER|NEW_CLUSTER|LOST).*/g;
/** The placeholders in the tutorial's commands, whose values are in earlier output. */
const PLACEHOLDERS = {
  LEADER_PID: () => {
    const [, leaderPort] = [...transcript().matchAll(/^(?=.* {2}leader ).*127\.0\.0\.1:(\d+)/gm)].at(-1);
    return new RegExp(`pid (\\d+) is up on port ${leaderPort}`).exec(transcript())[1];
  },
};
const KEYS = {
  'press enter': (child) => child.stdin.write('\n'),
  // A process group without a terminal ignores SIGTSTP.
  'press ctrl-z': (child) => process.kill(-child.pid, 'SIGSTOP'),
  'run `fg`': (child) => process.kill(-child.pid, 'SIGCONT'),
};
const KEY = new RegExp(`(${Object.keys(KEYS).join('|')}) in terminal (\\d)`, 'g');

let work;
let project;
let variables = '';
// Four client ports, and their peer ports 100 higher.
const port = await reservePorts(104);
/** Every command that was started: `{ terminal, child, output, recent, exit }`. */
const commands = [];
const latestIn = (terminal) => commands.findLast((command) => command.terminal === terminal);

test('every step of the tutorial succeeds and prints what the page shows', async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-tutorial-'));
  project = join(work, 'lockd-tutorial');
  try {
    const page = readFileSync(join(root, 'docs/start/tutorial.md'), 'utf8')
      .replace(/(?<=^npm install )\S+/m, installable)
      .replaceAll(/\b730([0-3])\b/g, (_all, offset) => `${port + Number(offset)}`)
      // On a busy machine, a short session could expire without Ctrl-Z.
      .replaceAll("sessionTtl: '5s'", "sessionTtl: '20s'");
    await follow(page);
    expect(transcript().match(UNANNOUNCED_WARNING)).toBeNull();
  } finally {
    for (const { child, exit } of commands) if (exit === undefined) process.kill(-child.pid, 'SIGKILL');
    await until('the commands to stop', () => commands.every(({ exit }) => exit !== undefined));
    rmSync(work, { recursive: true, force: true });
  }
});

async function follow(page) {
  const blocks = [...page.matchAll(BLOCK)].map(({ groups }) => groups);
  let terminal;
  for (const [at, { prose, language, text }] of blocks.entries()) {
    terminal = [...prose.matchAll(/terminal (\d)/gi)].at(-1)?.[1] ?? terminal;
    for (const [, key, target] of prose.toLowerCase().matchAll(KEY)) {
      forgetOutput();
      KEYS[key](latestIn(target).child);
    }
    const next = blocks[at + 1];
    if (language === 'ts') writeFileSync(join(project, /^\/\/ (\S+)/.exec(text)[1]), text);
    else if (language === 'text') await expectLines(latestIn(terminal), text);
    else if (text.startsWith('export ')) variables += text;
    else if (prose.includes('repeat this command')) await repeat(terminal, text);
    else if (next?.language === 'text' && next.prose.trim() === '') await start(terminal, text);
    else if (await succeeds(terminal, text)) forgetOutput();
    else throw new Error(`the last command failed:\n${transcript()}`);
  }
}

/** Keeps a report from before a kill from counting as one after it. */
function forgetOutput() {
  for (const command of commands) command.recent = '';
}

async function start(terminal, script) {
  const previous = latestIn(terminal);
  await until(`the prompt of terminal ${terminal}`, () => previous === undefined || previous.exit !== undefined);
  const filledIn = script.replaceAll(/\w+_PID/g, (name) => PLACEHOLDERS[name]());
  const cwd = existsSync(project) ? project : work;
  const env = { ...process.env, XDG_STATE_HOME: join(work, 'state') };
  const child = spawn('sh', ['-ec', variables + filledIn], { cwd, env, detached: true });
  const command = { terminal, child, output: `$ ${filledIn}`, recent: '', exit: undefined };
  commands.push(command);
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      command.output += text;
      command.recent += text;
    });
  }
  child.once('close', (code, signal) => {
    command.exit = code ?? signal;
  });
  return command;
}

async function succeeds(terminal, script) {
  const command = await start(terminal, script);
  await until(`the end of ${script}`, () => command.exit !== undefined);
  return command.exit === 0;
}

function repeat(terminal, script) {
  return until(`the success of ${script}`, () => succeeds(terminal, script));
}

function expectLines(command, text) {
  const expected = linesOf(text.trimEnd());
  const count = (lines, line) => lines.filter((each) => each === line).length;
  return until(`this output:\n${text}`, () =>
    expected.every((line) => count(linesOf(command.recent), line) >= count(expected, line)),
  );
}

/** Splits a text into lines, and masks times, IDs, ports, durations and host names. */
function linesOf(text) {
  return text
    .replaceAll(/\S+\.000Z|\d{4,}|(?<=pid )\d+|(?<=held for ).+?(?= by )|(?<= on )\S+(?= \(pid )/g, '#')
    .split('\n');
}

function transcript() {
  return commands.map(({ terminal, output }) => `── terminal ${terminal}\n${output}`).join('\n');
}

function until(what, condition) {
  return poll(what, condition, STEP_TIMEOUT_MS, 50).catch((error) => {
    throw new Error(`${error.message}\n${transcript()}`);
  });
}
