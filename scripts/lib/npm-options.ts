import { spawnSync } from 'node:child_process';

/**
 * Options that belong to npm or node-gyp. Their `npm_config_` variables do not mean that the user forgot `--`, because
 * npm or the user's environment may always set them.
 */
const OF_NPM = new Set([
  ...['help', 'jobs', 'node-options', 'only', 'save'],
  ...['cache', 'global-prefix', 'globalconfig', 'init-module', 'local-prefix', 'node-gyp', 'noproxy', 'npm-version'],
  ...['prefix', 'user-agent', 'userconfig'],
]);
const PREFIX = 'npm_config_';

/**
 * npm consumes every option before `--`, and passes it to scripts only as an environment variable. The program would
 * silently run without the option, for example with another seed. Returns an error message for that case, or undefined.
 * `program` and `args` are the program and the arguments that npm passed to it.
 */
export function optionsKeptByNpm(
  program: readonly string[],
  args: readonly string[],
  env = process.env,
): string | undefined {
  const { npm_lifecycle_event: script } = env;
  if (script === undefined) return undefined;
  const settings = Object.keys(env).filter((name) => name.startsWith(PREFIX));
  const given = new Set(settings.map((name) => name.slice(PREFIX.length).replaceAll('_', '-'))).difference(OF_NPM);
  // In the usual case, npm has consumed no option. Return early, because running the program with `--help` takes time.
  if (given.size === 0) return undefined;
  const { stdout } = spawnSync(process.execPath, [...program, ...args, '--help'], { encoding: 'utf8' });
  const names = new Set(stdout.match(/(?<=--)[a-z][a-z-]+/g));
  const kept = [...names.intersection(given)];
  if (kept.length === 0) return undefined;
  const command = script === 'start' ? 'npm start' : `npm run ${script}`;
  return `npm has kept ${kept.map((name) => `--${name}`).join(', ')} for itself. Put -- before the options: ${command} -- --${kept[0]} …`;
}
