import { freePorts } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { main } from '../../src/cli/main.ts';

const SECRET = 'a-shared-secret-for-tests-0123456789';

test.each([
  ['--quota', () => ['credential', 'billing', '--use', 'billing/']],
  ['--pause', (port: number) => ['init', '--peers', `127.0.0.1:${port}`, '--secret', SECRET]],
  ['--from', (port: number) => ['init', '--peers', `127.0.0.1:${port}`, '--secret', SECRET]],
])(
  'the CLI rejects an empty value of the flag %s as a usage error, instead of using the less safe default',
  async (flag, command) => {
    const [port = 0] = await freePorts(1);
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    onTestFinished(() => stderr.mockRestore());
    expect(await main([...command(port), flag, ''])).toBe(64);
    expect(stderr).toHaveBeenCalledWith(expect.stringContaining(`${flag} is empty`));
  },
);
