// Generates the reference pages of commands and metrics.
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { variableName } from '../../packages/client/src/portable.ts';
import { type AnyCommand, COMMANDS } from '../../packages/lockd/src/cli/command-table.ts';
import { EXIT_CODES_HELP } from '../../packages/lockd/src/cli/common/exit-codes.ts';
import { declareInstanceMetrics } from '../../packages/lockd/src/embed/worker-thread/member/instance-metrics.ts';
import { type MetricDescription, MetricsRegistry } from '../../packages/lockd/src/metrics/registry.ts';
import { LockNode } from '../../packages/lockd/src/node/lock-node.ts';
import { declareCertificateMetrics } from '../../packages/lockd/src/security/certificates.ts';
import { anchorOf, type Blocks, code, definitions, fenced, table } from './markdown.ts';

type Flag = NonNullable<AnyCommand['flags']>[number];

const capitalized = (text: string): string => text.replace(/^[a-z]/, (letter) => letter.toUpperCase());
/** Converts a plain help text to Markdown, with flags and environment variables as code. */
const prose = (text: string): string =>
  text.replaceAll(/(?<![\w`-])(--[a-z-]+|LOCKD_\w+)/g, '`$1`').replaceAll('<', '\\<');

export function cliPage(): Blocks {
  const flagList = (flags: readonly Flag[]): string =>
    definitions(
      flags.map(({ name, syntax, aliases = [], help, choices, sources, ...flag }) => {
        const spellings = [syntax, ...aliases].map(code).join(', ');
        const variable = sources.includes('environment') ? ` or ${code(variableName(name))}` : '';
        const sentences = [
          prose(capitalized(help)),
          choices && `One of ${choices.map(code).join(', ')}`,
          flag.default && `Default: ${prose(flag.default)}`,
          !sources.includes('file') && sources.length > 1 && 'Not read from the configuration file',
          sources.length === 1 && 'Command line only',
        ];
        return [`**${spellings}**${variable}`, `${sentences.filter(Boolean).join('. ')}.`];
      }),
    );
  // The flags that most commands share are listed once.
  const flagsOf = (wanted: string) => COMMANDS.find(({ name }) => name === wanted)!.flags!;
  const shared = flagsOf('status').filter((flag) => flagsOf('run').includes(flag));
  const output = flagsOf('status').find(({ name }) => name === 'output')!;
  const withoutOutput = COMMANDS.filter(({ load, flags }) => load !== undefined && !flags?.includes(output));
  // Any other flag is described under the first command that has it.
  const places = new Map(shared.map((flag) => [flagList([flag]), '#connection-flags']));
  const placeOf = (flag: Flag, command: string) => places.getOrInsert(flagList([flag]), anchorOf(`lockd ${command}`));
  return [
    '# Commands and flags',
    'This page has the text of `lockd COMMAND --help`. In a project, the command is `node_modules/.bin/lockd`. Put a lock name that starts with `-` after `--`.',
    table(
      ['Command', 'Purpose'],
      COMMANDS.map(({ name, summary }) => [
        `[${code(name)}](${anchorOf(`lockd ${name}`)})`,
        prose(capitalized(summary)),
      ]),
    ),
    '## Settings',
    'Each flag is listed with its environment variable. The flag takes precedence over the variable, and that over its key in the JSON file of `--config`, such as `{"data-dir": "/var/lib/lockd"}`. An empty value means the default, and is an error where that would be unsafe, as for an auth token. A misspelled variable causes a warning.',
    '## Exit codes',
    fenced('text', EXIT_CODES_HELP.replace('Exit codes:', '')),
    '## Output',
    `Every command except ${withoutOutput.map(({ name }) => code(name)).join(' and ')} accepts this flag:`,
    flagList([output]),
    '## Connection flags',
    flagList(shared),
    ...COMMANDS.flatMap(({ name, summary, usage, flags = [], details = '', load, ...command }) => {
      const connects = shared.every((flag) => flags.includes(flag));
      const operands = (command.arguments ?? []).map((argument) => argument.split(/ (.*)/) as [string, string?]);
      const syntax = load === undefined ? ['COMMAND'] : [...operands.map(([operand]) => operand), '[options]'];
      const notes = details.replace(EXIT_CODES_HELP, '');
      const own = flags.filter((flag) => flag !== output && !(connects && shared.includes(flag)));
      const repeated = own.filter((flag) => placeOf(flag, name) !== anchorOf(`lockd ${name}`));
      const links = repeated.map((flag) => `[${code(`--${flag.name}`)}](${placeOf(flag, name)})`);
      return [
        `## lockd ${name}`,
        `${prose(capitalized(summary))}.${connects ? ' Also accepts the [connection flags](#connection-flags).' : ''}`,
        fenced('text', `lockd ${name} ${usage ?? syntax.join(' ')}`),
        ...operands.map(([operand, help]) => help && `${code(operand)}: ${prose(help)}.`),
        flagList(own.filter((flag) => !repeated.includes(flag))),
        links.length > 0 && `Shared flags: ${links.join(', ')}.`,
        notes.trim() && fenced('text', notes),
      ];
    }),
  ];
}

export async function metricsPage(): Promise<Blocks> {
  const metrics = await declaredMetrics();
  const sources = join(import.meta.dirname, '../../packages/lockd/src');
  for (const file of globSync('**/*.ts', { cwd: sources })) {
    const text = readFileSync(join(sources, file), 'utf8');
    for (const [, name] of text.matchAll(/(?:counter|gauge|histogram)\(\s*'(lockd_\w+)'/gi))
      if (!metrics.some((metric) => metric.name === name))
        throw new Error(`${name} is declared in ${file}, but the node in declaredMetrics() does not have it`);
  }
  const section = (title: string, type: string) => [
    `## ${title}`,
    table(
      ['Metric', 'Meaning'],
      metrics
        .filter((metric) => metric.type === type)
        .sort((a, b) => (a.name < b.name ? -1 : 1))
        .map(({ name, help }) => [code(name), help.replaceAll(/\blockd_\w+/g, '`$&`')]),
    ),
  ];
  return [
    '# Metrics',
    'The Prometheus metrics of a node, and of an embedded instance. [Monitoring](../operate/monitoring.md#prometheus-metrics) explains how to scrape them, and has alert rules and a dashboard.',
    ...section('Histograms', 'histogram'),
    ...section('Gauges', 'gauge'),
    ...section('Counters', 'counter'),
  ];
}

/** Starts a node with all optional parts, and returns the metrics that it exports. */
async function declaredMetrics(): Promise<MetricDescription[]> {
  // Only the descriptions are read, so these metrics need no values.
  const others = new MetricsRegistry();
  declareCertificateMetrics(others, {} as never, {} as never);
  declareInstanceMetrics(others, () => ({}) as never);
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockd-reference-'));
  const address = { host: '127.0.0.1', port: 0 };
  const initialCluster = new Map([['n1', '127.0.0.1:7201']]);
  const configuration = {
    name: 'n1',
    dataDir: folder.path,
    listenClient: address,
    listenPeer: address,
    initialCluster,
  };
  const node = await LockNode.start({ ...configuration, autopilot: true });
  try {
    const text = await (await fetch(`${node.clientUrl.replace('ws:', 'http:')}/metrics`)).text();
    const found = text.matchAll(/^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)$/gm);
    return [...found.map(([, name, help, type]) => ({ name, help, type }) as MetricDescription), ...others.describe()];
  } finally {
    await node.stop();
  }
}
