/** Hints for the usage errors of the argument parser. They never quote a value, which may be an auth token. */
import { type AnyCommand, COMMANDS } from './command-table.ts';

/** Command names that users may guess, with a hint for each. The parser alone would only suggest similar spellings. */
const OTHER_COMMANDS: readonly (readonly [RegExp, string])[] = [
  [/^(restore|import)$/, 'To restore a backup, use lockd recover.'],
  [/^(snapshot|dump|export|save)$/, 'To save the state, use lockd backup FILE.'],
  [/^(unlock|delete|del|rm|remove|break|free|steal)$/, 'To free a lock, use lockd release NAME --force.'],
  [/^(lock|acquire|exec)$/, 'To run a command under a lock, use lockd run NAME -- COMMAND.'],
  [/^(get|show|describe|info|who)$/, 'To show a lock, use lockd inspect NAME or lockd why NAME.'],
  [/^(list|locks|keys)$/, 'To list locks, use lockd ls.'],
  [/^(kill|disconnect)$/, 'To end a session, use lockd sessions end ID.'],
  [/^(leader|health|ping|nodes)$/, 'For the leader and the state of the nodes, use lockd status.'],
  [/^(logs?|audit)$/, 'Nodes log to stderr. For past holders of a lock, use lockd history NAME.'],
  [/^(stop|shutdown|restart)$/, 'To stop a node, send it SIGTERM. lockd status --check shows whether that is safe.'],
  [/^(serve|server|up)$/, 'To run a node, use lockd start. For a local cluster, use lockd cluster.'],
  [/^(token|user|auth)$/, 'To generate an auth token, use lockd credential NAME.'],
  [/^version$/, 'Use lockd --version.'],
];

/** Flags that users may guess. Each row has a pattern, the real flag that a command must have, and the hint. */
const OTHER_FLAGS: readonly (readonly [RegExp, string, string])[] = [
  [
    /^--(token|auth|auth-token|password|api-key)$/,
    'credentials',
    'For an auth token, use LOCKD_CREDENTIALS or --credentials.',
  ],
  [/^--token-file$/, 'credentials-file', 'Use --credentials-file.'],
  [/^--(host|url|server|address|addr|node)$/, 'endpoints', 'Use --endpoints HOST:PORT.'],
  [/^--(host|port|listen)$/, 'listen-client', 'Use --listen-client HOST:PORT and --listen-peer HOST:PORT.'],
  [/^--(json|format)$/, 'output', 'Use -o json.'],
  [/^--(cacert|ca|cert)$/, 'tls-ca', 'Use --tls-ca, --tls-cert and --tls-key.'],
  [/^(-f|-y|--yes)$/, 'force', 'Use --force.'],
  [/^--(ttl|lease)$/, 'session-ttl', 'Use --session-ttl.'],
];

/** Hints for an unexpected extra argument, by command. */
const SURPLUS: Readonly<Record<string, string>> = {
  sessions:
    'lockd sessions has no filter: pipe it into grep, or use lockd ls PREFIX. To end one, use lockd sessions end ID.',
  status: 'lockd status shows all members. To select a cluster, use --endpoints.',
  start: 'Give the name as --name NAME.',
  cluster: 'Give the number of nodes as --nodes N.',
  dashboard: 'Give the port as --listen-port PORT.',
  verify: 'Give the directory as --data-dir DIR.',
  reset: 'Give the key as --key KEY.',
  credential: 'Repeat the flag for each prefix, as in: --use billing/ --use mail/',
  'member add': 'Give the address as --peer HOST:PORT.',
  'member replace': 'Give the address as --peer HOST:PORT.',
};

/** Returns the remedy for a message of the parser, or undefined. `words` are the arguments of `lockd`. */
export function usageHint(problem: string, words: readonly string[]): string | undefined {
  const command = COMMANDS.findLast(({ name }) => name.split(' ').every((word, place) => word === words[place]));
  const [, kind, given = ''] = /unknown (command|option) '([^'=]*)/.exec(problem) ?? [];
  if (kind === 'option') return flagHint(given, command);
  if (command === undefined) return kind && OTHER_COMMANDS.find(([pattern]) => pattern.test(given))?.[1];
  if (kind === 'command') {
    const names = COMMANDS.filter(({ name }) => name.startsWith(`${command.name} `)).map(({ name }) => name);
    return `The commands are: ${names.join(', ')}.`;
  }
  // Recognize the mistake by commander's message, to add a remedy.
  if (problem.includes('missing required argument')) return usageOf(command);
  if (!problem.includes('too many arguments')) return undefined;
  const text = command.flags?.find(
    ({ name, syntax }) => /<(TIME|TEXT|HEADER)>/.test(syntax) && hasSeveralWords(name, words),
  );
  if (text !== undefined) return `Put quotes around a value with spaces, as in: --${text.name} '…'`;
  const quote = command.arguments === undefined ? '' : ' Put quotes around an argument with spaces or a *.';
  return SURPLUS[command.name] ?? `${usageOf(command)}.${quote}`;
}

function flagHint(given: string, command: AnyCommand | undefined): string | undefined {
  const has = ({ flags = [] }: AnyCommand, flag: string): boolean => flags.some(({ name }) => name === flag);
  const name = given.slice(2);
  if (command === undefined)
    return COMMANDS.some((each) => has(each, name))
      ? `Put flags after the command: lockd COMMAND ${given} …`
      : undefined;
  if (given.startsWith('--') && has(command, name)) return `${given} takes no value: write it without the =.`;
  const argument = command.arguments?.find((each) => each.slice(1).startsWith(name.toUpperCase()));
  if (name.length > 1 && argument !== undefined) return `That is an argument, not a flag. ${usageOf(command)}`;
  return OTHER_FLAGS.find(([pattern, meant]) => pattern.test(given) && has(command, meant))?.[2];
}

/** Whether a second word follows the flag's value, as when a value with spaces lacks quotes. */
function hasSeveralWords(flag: string, words: readonly string[]): boolean {
  const at = words.indexOf(`--${flag}`);
  return at >= 0 && words[at + 2]?.startsWith('-') === false;
}

function usageOf({ name, arguments: declared = [] }: AnyCommand): string {
  const names = declared.map((each) => each.replace(/ .*/, '').replace(/[<>]/g, ''));
  return `Usage: lockd ${[name, ...names].join(' ')} [options]`;
}
