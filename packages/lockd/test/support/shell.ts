import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';

export const LACKS_BASH: boolean = !existsSync('/bin/bash');

/** A prefix that a shell or the CLI would misread in every way. */
export const HOSTILE_PREFIX = `-a  "b" it's $(echo c) \`echo d\` *;/`;

/** Returns the arguments that `lockd` gets if `command` is pasted into Bash. */
export function pastedArguments(command: string): string[] {
  const script = `lockd() { printf '%s\\0' "$@"; }\n${command}`;
  return execFileSync('/bin/bash', ['--norc', '-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
}

/** Returns the command in `text` from `start` up to the words `end`, or else to the end of its line. */
export function commandIn(text: string, start: string, end = ''): string {
  const [command] = new RegExp(`${start} .*?(?=${end === '' ? '$' : ` ${end}`})`, 'm').exec(text) ?? [];
  if (command === undefined) throw new Error(`no command "${start} … ${end}" in: ${text}`);
  return command;
}
