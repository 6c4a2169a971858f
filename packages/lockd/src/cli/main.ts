import { printable } from '@lockd/client/protocol';
import { Command, CommanderError, Option } from 'commander';
import { DEFAULTS } from '../config/config.ts';
import { VERSION } from '../support/version.ts';
import {
  addMember,
  backup,
  cluster,
  finishUpgrade,
  inspect,
  list,
  listMembers,
  promoteMember,
  recover,
  release,
  removeMember,
  replaceMember,
  run,
  start,
  transferLeader,
  verify,
  why,
} from './commands/lazy.ts';
import { CommandFailure, EXIT, EXIT_CODES_HELP } from './common/exit-codes.ts';
import { note, sayJson } from './common/output.ts';
import { DEFAULT_ENDPOINTS, endpointsOf, OUTPUTS, Settings, usage } from './common/settings.ts';

/** Makes the action of a command. `run` gets the arguments that the command declares, and returns the exit code. */
type Finish = <Given extends readonly (string | undefined)[]>(
  run: (...given: [...Given, Settings]) => Promise<number>,
) => (this: Command) => Promise<void>;

/** Runs `lockd` with these arguments. Resolves with its exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  let exitCode: number = EXIT.ok;
  // Words after `--` belong to the user's command.
  const separator = argv[0] === 'run' ? argv.indexOf('--') : -1;
  const own = separator === -1 ? argv : argv.slice(0, separator);
  const operands = separator === -1 ? undefined : argv.slice(separator + 1);
  const program = new Command('lockd');
  const finish: Finish = (run) =>
    async function (this) {
      exitCode = await run(...([...this.processedArgs, settingsOf(this)] as Parameters<typeof run>));
    };
  program
    .description('A distributed lock service with no external store.')
    .version(VERSION)
    .exitOverride()
    .enablePositionalOptions()
    .configureOutput({ outputError: (text) => process.stderr.write(printableUsageError(text)) })
    .showHelpAfterError('(lockd --help, or lockd COMMAND --help, shows what there is)')
    .addHelpText(
      'after',
      `
Examples:
  lockd cluster                                       three nodes on this machine, to try it
  lockd status                                        who leads, who is there
  lockd run nightly -- ./report.sh                    run a command while holding a lock
${EXIT_CODES_HELP}

Every flag also comes from a variable (--data-dir: LOCKD_DATA_DIR) or from the
JSON file of --config ({"data-dir": "…"}); the flag wins, then the variable.`,
    );

  program
    .command('start')
    .description('run one node in the foreground')
    .option('--name <NAME>', 'name of this node, unique in the cluster')
    .option('--data-dir <DIR>', 'where this node, and no other, keeps its log')
    .option('--listen-client <HOST:PORT>', 'listen for clients (WebSocket, /livez, /readyz, /metrics)')
    .option('--listen-peer <HOST:PORT>', 'listen for the other nodes')
    .option('--initial-cluster <LIST>', 'the founding members: n1=HOST:PORT,n2=HOST:PORT,…; the same on every node')
    .option('--join <LIST>', 'instead: some members of the cluster this node was added to: n1=HOST:PORT,…')
    .option('--found', 'found the cluster now, though some founding members are missing; say it once, to one node')
    .option('--moved', 'the data directory was moved here and is no copy: take part at once')
    .option('--advertise-client <URL>', 'where clients reach this node, if not where it listens')
    .option('--advertise-peer <HOST:PORT>', 'where peers reach this node, if not where it listens')
    .option(
      '--election-timeout <MS>',
      `T: without a leader for T to 2T a node campaigns (${DEFAULTS.electionTimeoutMs})`,
    )
    .option('--heartbeat <MS>', `at most a fifth of it (${DEFAULTS.heartbeatMs})`)
    .option('--snapshot-min-bytes <BYTES>', 'log after which a snapshot is made, at least (67108864)')
    .option('--cluster-level <LEVEL>', 'hold the cluster level there during an upgrade, so that you can go back')
    .option('--client-token <TOKEN>', 'what clients have to show; better as LOCKD_CLIENT_TOKEN')
    .option('--second-client-token <TOKEN>', 'accepted as well, while clients change from one token to another')
    .option('--client-token-file <LIST>', 'files, comma-separated, with tokens that are accepted, one on each line')
    .option(
      '--allow-origin <URL>',
      'web sites, comma-separated, whose pages may use this node where it asks for no token',
    )
    .option('--client-tls-cert <FILE>', 'PEM: speak TLS with clients, who find this certificate')
    .option('--client-tls-key <FILE>', 'PEM: its key')
    .option('--client-tls-ca <FILE>', 'PEM: let in only clients with a certificate of this authority')
    .option('--peer-tls-cert <FILE>', 'PEM: speak TLS with the other nodes, which find this certificate')
    .option('--peer-tls-key <FILE>', 'PEM: its key')
    .option('--peer-tls-ca <FILE>', 'PEM: an authority that signs for nodes of this cluster, and for nobody else')
    .option(
      '--insecure-listen',
      'let anybody who reaches the client port take locks (needed beyond loopback without token or certificates)',
    )
    .option(
      '--insecure-peer-listen',
      'let anybody who reaches the peer port be a node (needed beyond loopback without certificates)',
    )
    .addOption(outputOption())
    .option('--log-level <LEVEL>', 'debug, info, warn or error (info)')
    .option('--log-format <FORMAT>', 'human or json (human on a terminal)')
    .option('--config <FILE>', 'JSON object with any of these')
    .addHelpText(
      'after',
      `
Example, one of three:
  lockd start --name n1 --data-dir ./data/n1 --listen-client 127.0.0.1:7101 --listen-peer 127.0.0.1:7201 \\
    --initial-cluster n1=127.0.0.1:7201,n2=127.0.0.1:7202,n3=127.0.0.1:7203

SIGTERM hands leadership over, finishes what is in flight, closes the log and exits with 0.
${EXIT_CODES_HELP}`,
    )
    .action(finish(start));

  program
    .command('cluster')
    .description('run several nodes on this machine, each a process of its own')
    .option('--nodes <N>', 'how many (3)')
    .option('--data-dir <DIR>', `their data, in a folder for each; kept for the next start (${DEFAULTS.dataDir})`)
    .option('--client-port <PORT>', `first of N consecutive ports for clients (${DEFAULTS.clientPort})`)
    .option('--peer-port <PORT>', `first of N consecutive ports for nodes (${DEFAULTS.peerPort})`)
    .option('--restart', 'start a node that died again')
    .option('--election-timeout <MS>', 'see lockd start')
    .option('--heartbeat <MS>', 'see lockd start')
    .option('--client-token <TOKEN>', 'see lockd start')
    .option('--second-client-token <TOKEN>', 'see lockd start')
    .option('--client-token-file <LIST>', 'see lockd start')
    .option('--allow-origin <URL>', 'see lockd start')
    .addOption(outputOption())
    .option('--log-level <LEVEL>', 'of the nodes (warn)')
    .option('--log-format <FORMAT>', 'human or json')
    .option('--config <FILE>', 'JSON object with any of these')
    .action(finish(cluster));

  withEndpoints(program.command('status').description('all members: who leads, how far each is, who cannot be reached'))
    .option('--check', 'exit with 0 only if any one node may stop now; for rolling restarts')
    .addOption(outputOption())
    .action(
      finish(async (settings: Settings) => {
        const { realClock } = await import('../support/clock.ts');
        const { accessOf } = await import('./client/access.ts');
        const { clusterStatus, describeStatus, statusExitCode } = await import('./commands/status.ts');
        const areGuessed = settings.text('endpoints') === undefined;
        const status = await clusterStatus(endpointsOf(settings), accessOf(settings), realClock, areGuessed);
        if (settings.flag('check'))
          return await (await import('./commands/status-check.ts')).statusCheck(status, settings);
        if (settings.isJson) sayJson(status);
        else process.stdout.write(describeStatus(status));
        return statusExitCode(status);
      }),
    );

  const runs = withEndpoints(
    program
      .command('run')
      .description('run a command while holding a lock, like flock(1)')
      .usage('NAME [options] -- COMMAND [ARGUMENTS…]')
      .argument('[NAME]', 'of the lock; if it begins with -: lockd run -- -NAME -- COMMAND')
      .option('-x, --exclusive', 'nobody else holds it (default)')
      .option('-s, --shared', 'others may hold it shared, nobody exclusively')
      .option('-n, --nonblock', 'do not wait: end with 1 if it is not free')
      .option(
        '-w, --wait <TIME>',
        'wait so long at most, then end with 1: seconds, or 500ms, 1m30s (default: as long as it takes)',
      )
      .option('-E, --conflict-exit-code <CODE>', 'instead of 1')
      .option('-o, --close', 'let what the command leaves in the background go on without the lock')
      .option('-c, --command <COMMAND>', 'instead of -- COMMAND: one text for the shell')
      .option('--session-ttl <TIME>', 'how long the lock outlives this process if it dies: 15s')
      // If `--` is missing, the words of the user's command are here, as with flock(1). The action then says what is
      // missing.
      .allowExcessArguments()
      .allowUnknownOption(operands === undefined),
  )
    .addHelpText(
      'after',
      `
Examples:
  lockd run nightly -- ./report.sh               waits its turn
  lockd run nightly -n -- ./report.sh            or ends with 1 if it is taken
  lockd run deploy -w 60 -c 'echo "$LOCKD_NAME $LOCKD_TOKEN"'
  sudo lockd run upgrade -- apt-get upgrade      not: lockd run … -- sudo …

The command finds LOCKD_NAME and LOCKD_TOKEN in its environment. Give the token
to what it writes to, and let that refuse smaller ones.

The command and all that it starts are one process group. If no node answers for
half of the session's TTL, the group gets SIGTERM. If the lock is lost, it gets
SIGKILL before anybody else can have the lock, also where lockd itself is frozen
or killed. What the command leaves in the background keeps the lock until it ends,
as with flock; -o lets it go on without the lock.

lockd cannot stop what leaves the group, as daemons do, what runs as another user
(put sudo in front of lockd), or what is frozen with the whole machine. There only
the token protects what is written to.
${EXIT_CODES_HELP}`,
    )
    .action(async function (this: Command): Promise<void> {
      const settings = settingsOf(this);
      const text = settings.text('command');
      if (this.args.length > 1 || (operands === undefined && text === undefined))
        throw usage(
          'separate the command with --, as in: lockd run NAME -- COMMAND; or give one text for the shell with -c',
        );
      // A name that begins with - comes after a -- of its own: lockd run -- -NAME -- COMMAND.
      const words = operands === undefined ? [] : this.args.length === 0 ? operands : ['--', ...operands];
      const [name, end, ...command] = [...this.args, ...words];
      if (name === undefined || (end === undefined ? text === undefined : end !== '--'))
        throw usage('the name of the lock is missing, as in: lockd run NAME -- COMMAND');
      if (end !== undefined && this.getOptionValue('command') !== undefined)
        throw usage('-c COMMAND and -- COMMAND exclude each other');
      const shell = [process.env['SHELL'] || '/bin/sh', '-c', text ?? ''];
      exitCode = await run(name, end === undefined ? shell : command, settings);
    });

  // Accept these spellings of flock(1) too.
  addSpelling(runs, '-e', 'exclusive');
  addSpelling(runs, '--nb', 'nonblock');
  addSpelling(runs, '--timeout <TIME>', 'wait');

  withEndpoints(program.command('inspect').description('who holds a name, and who waits for it').argument('<NAME>'))
    .addOption(outputOption())
    .action(finish(inspect));

  withEndpoints(program.command('why').description('why a lock is not to be had, in sentences').argument('<NAME>'))
    .addOption(outputOption())
    .action(finish(why));

  withEndpoints(program.command('ls').description('names on which something stands').argument('[PREFIX]'))
    .addOption(outputOption())
    .action(finish(list));

  withEndpoints(
    program
      .command('release')
      .description('take a lock from a holder that does not let go')
      .argument('<NAME>')
      .option('--force', 'needed: its holder may be at work, and is told to stop')
      .option('--break <DURATION>', 'how long the name stays reserved, for a holder that cannot be told (15s)')
      .option('--reason <TEXT>', 'why, for the log of the nodes'),
  )
    .addOption(outputOption())
    .action(finish(release));

  withEndpoints(
    program
      .command('finish-upgrade')
      .description('use what the new version brings, once all members run it; no node can go back then'),
  )
    .addOption(outputOption())
    .action(finish(finishUpgrade));

  memberCommands(program, finish);
  recoveryCommands(program, finish);

  program
    .command('verify')
    .description("check a stopped node's data directory, as its next start would")
    .option('--data-dir <DIR>', 'of the node')
    .addOption(outputOption())
    .option('--config <FILE>', 'JSON object with any of these')
    .action(finish(verify));

  try {
    await program.parseAsync(own, { from: 'user' });
    return exitCode;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok;
    if (!(error instanceof CommanderError || error instanceof CommandFailure)) throw error;
    if (error instanceof CommandFailure) note(`lockd: ${error.message}`);
    const failure = error instanceof CommandFailure ? error.exitCode : EXIT.usage;
    // Word processors and chats make these of hyphens. A name may begin with one.
    const dashed = own.find((word) => /^[\u2010-\u2015\u2212]/.test(word));
    if (failure === EXIT.usage && dashed !== undefined)
      note(`lockd: "${dashed}" begins with a dash and not with a hyphen: type - or -- there`);
    return failure;
  }
}

function recoveryCommands(program: Command, finish: Finish): void {
  withEndpoints(
    program
      .command('backup')
      .description('write everything that a running cluster knows to a file')
      .argument('[FILE]')
      .option('--inspect', 'instead: check FILE, and say what is in it')
      .option('--reason <TEXT>', 'why, for the log of the nodes'),
  )
    .addOption(outputOption())
    .action(finish(backup));

  withAccess(
    program
      .command('recover')
      .description('begin a new cluster with what a backup, or one member of a lost cluster, knows')
      .argument('<SOURCE>', 'a file of lockd backup, or the data directory of a stopped node')
      .option('--name <NAME>', 'the node that begins the new cluster')
      .option('--data-dir <DIR>', 'its new data directory, on this machine')
      .option('--initial-cluster <LIST>', 'all members, as for lockd start: n1=HOST:PORT,n2=HOST:PORT,…')
      .option('--pause <TIME>', 'wait so long for clients to give up old locks (the longest TTL, at least 1m)')
      .option('--above <TOKEN>', 'all tokens of the new cluster are larger, whatever the clock says')
      .option('--successor', 'applications of the old cluster go over to this one by themselves; never in a drill')
      .option('--endpoints <LIST>', 'more client addresses at which to look for nodes of the old cluster')
      .option('--force', 'although nodes of the old cluster answer'),
  )
    .addOption(outputOption())
    .addHelpText(
      'after',
      `
Two of three machines are lost, and n1 is left:
  mv /var/lib/lockd /var/lib/lockd.old
  lockd recover /var/lib/lockd.old --name n1 --data-dir /var/lib/lockd --initial-cluster n1=…,n2=…,n3=…

No lock comes back, and every new token is larger than every old one.`,
    )
    .action(finish(recover));
}

function memberCommands(program: Command, finish: Finish): void {
  const member = program
    .command('member')
    .description('who belongs to the cluster')
    .addHelpText(
      'after',
      `
A node more:
  lockd member add n4 --peer 10.0.0.4:7201
  lockd start --name n4 --join n1=10.0.0.1:7201,n2=10.0.0.2:7201 --data-dir …      (on its machine)
  lockd member promote n4 --wait

A node whose disk is lost or damaged: start it with an empty data directory, and
  lockd member replace n3`,
    );
  withEndpoints(member.command('list').description('the members, where they are, and how much of the log each has'))
    .addOption(outputOption())
    .action(finish(listMembers));
  withEndpoints(
    member.command('add').description('add a node as a learner: it gets the log and has no vote').argument('<NAME>'),
  )
    .option('--peer <HOST:PORT>', 'where the other nodes reach it')
    .option('--client <URL>', 'where clients reach it, if it does not say so itself')
    .option('--reason <TEXT>', 'why, for the log of the nodes')
    .addOption(outputOption())
    .action(finish(addMember));
  withEndpoints(member.command('promote').description('give a learner that has caught up a vote').argument('<NAME>'))
    .option('--wait', 'until it has caught up, and say how far it is')
    .option('--timeout <SECONDS>', 'wait so long at most (600)')
    .option('--reason <TEXT>', 'why, for the log of the nodes')
    .addOption(outputOption())
    .action(finish(promoteMember));
  withEndpoints(
    member.command('remove').description('take a node out, also the leader or one that is gone').argument('<NAME>'),
  )
    .option('--force', 'although no majority of the others can be reached')
    .option('--reason <TEXT>', 'why, for the log of the nodes')
    .addOption(outputOption())
    .action(finish(removeMember));
  withEndpoints(
    member
      .command('replace')
      .description('let a member come back with an empty data directory: remove, add, catch up, promote')
      .argument('<NAME>'),
  )
    .option('--peer <HOST:PORT>', 'where the other nodes reach it, if that has changed')
    .option('--client <URL>', 'where clients reach it, if it does not say so itself')
    .option('--learner', 'do not wait to promote it')
    .option('--timeout <SECONDS>', 'wait so long at most for it to catch up (600)')
    .option('--force', 'see member remove')
    .option('--reason <TEXT>', 'why, for the log of the nodes')
    .addOption(outputOption())
    .action(finish(replaceMember));
  withEndpoints(
    program
      .command('transfer-leader')
      .description('let another node lead: NAME, or the one that has most of the log')
      .argument('[NAME]'),
  )
    .option('--reason <TEXT>', 'why, for the log of the nodes')
    .addOption(outputOption())
    .action(finish(transferLeader));
}

function withEndpoints(command: Command): Command {
  return withAccess(
    command
      .option('--endpoints <LIST>', `client addresses (${DEFAULT_ENDPOINTS.join(',')})`)
      .option('--cluster-id <ID>', 'the cluster that is meant, if the endpoints may belong to another one'),
  );
}

/** Adds the options for clusters that ask for a token or use TLS. */
function withAccess(command: Command): Command {
  return command
    .option('--credentials <TOKEN>', 'where the cluster asks for it; better as LOCKD_CREDENTIALS')
    .option('--credentials-file <FILE>', 'instead: a file whose first line is the token')
    .option('--tls-ca <FILE>', 'PEM: who signs the certificates of the nodes, if none of the well-known authorities')
    .option('--tls-cert <FILE>', 'PEM: shown where the cluster asks for a certificate')
    .option('--tls-key <FILE>', 'PEM: its key')
    .option('--config <FILE>', 'JSON object with any of these');
}

/** Adds another spelling of an option, which the help does not show. */
function addSpelling(command: Command, flags: string, name: string): void {
  const spelling = new Option(flags).hideHelp();
  command.addOption(spelling);
  command.on(`option:${spelling.name()}`, (value: string | undefined) =>
    command.setOptionValueWithSource(name, value ?? true, 'cli'),
  );
}

/**
 * Leaves out the variables that `lockd run` sets for its command. Otherwise a `lockd` that runs inside would take the
 * name of the lock for a setting, such as the name of a node.
 */
function withoutLockVariables({ LOCKD_TOKEN: token, ...others }: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (token === undefined) return others;
  const { LOCKD_NAME: _name, ...settings } = others;
  return settings;
}

/** The help shows the choices. `Settings` checks the format, wherever it comes from, and takes capitals. */
function outputOption(): Option {
  return new Option('-o, --output <FORMAT>', 'json: lines for programs').choices(OUTPUTS).argParser(String);
}

function settingsOf(command: Command): Settings {
  let program = command;
  while (program.parent !== null) program = program.parent;
  const environment = withoutLockVariables(process.env);
  const settings = new Settings(flagsOf(command), environment, new Set(flagNames(program)), flagNames(command));
  // A node says it in its log.
  if (command.name() !== 'start')
    for (const { variable, meant } of settings.misspelt) note(`lockd: ${variable} has no effect. Is ${meant} meant?`);
  return settings;
}

/** Returns the flags of all commands, because they may share one file. */
function flagNames(command: Command): string[] {
  const own = command.options.filter(({ hidden }) => !hidden);
  return [...own.map((option) => option.long?.slice(2) ?? ''), ...command.commands.flatMap(flagNames)];
}

/** Escapes the user's text, and leaves out the value of an unknown flag: `--client-tokn=…` may contain a token. */
function printableUsageError(text: string): string {
  const [, problem = '', suggestion = ''] = /^(.*?)(\n\(Did you mean [^\n]*\?\))?\n$/s.exec(text) ?? [];
  return `${printable(problem.replace(/(unknown option '[^=]*=).*'$/s, "$1…'"))}${suggestion}\n`;
}

/** Returns the flags by their names on the command line: `data-dir`, not `dataDir`. */
function flagsOf(command: Command): Record<string, unknown> {
  const values = command.opts<Record<string, unknown>>();
  return Object.fromEntries(
    command.options
      .map((option) => [option.long?.slice(2) ?? '', values[option.attributeName()]])
      .filter(([, value]) => value !== undefined),
  );
}
