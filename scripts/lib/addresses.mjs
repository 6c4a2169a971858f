import { parseArgs } from 'node:util';

/**
 * Reads --repository URL, --bugs URL and --homepage URL, which set these fields of package.json, or exits. The site of
 * a registry needs `repository` to resolve the links of the README.
 */
export function readAddresses(script) {
  const text = { type: 'string' };
  try {
    const { values } = parseArgs({ options: { repository: text, bugs: text, homepage: text } });
    for (const [name, address] of Object.entries(values)) {
      if (!URL.canParse(String(address))) throw new Error(`--${name} ${String(address)}: give a URL`);
    }
    return values;
  } catch (error) {
    const usage = `usage: npm run ${script} -- [--repository URL] [--bugs URL] [--homepage URL]`;
    process.stderr.write(`${script}: ${error.message}\n${usage}\n`);
    return process.exit(1);
  }
}
