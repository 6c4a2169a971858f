import { parseArgs } from 'node:util';

export type Addresses = Partial<Record<'repository' | 'bugs' | 'homepage', string>>;

/**
 * Reads --repository URL, --bugs URL and --homepage URL, which set these fields of package.json, or exits. The site of
 * a registry needs `repository` to resolve the links of the README.
 */
export function readAddresses(script: string): Addresses {
  const text = { type: 'string' } as const;
  try {
    const { values } = parseArgs({ options: { repository: text, bugs: text, homepage: text } });
    for (const [name, address] of Object.entries(values)) {
      if (!URL.canParse(address)) throw new Error(`--${name} ${address}: give a URL`);
    }
    return values;
  } catch (error) {
    const usage = `usage: npm run ${script} -- [--repository URL] [--bugs URL] [--homepage URL]`;
    process.stderr.write(`${script}: ${(error as Error).message}\n${usage}\n`);
    return process.exit(1);
  }
}
