import { vi } from 'vitest';

/** Returns an array that collects the messages of process warnings until the test ends. */
export function recordWarnings(): readonly string[] {
  const warnings: string[] = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => {
    if (/guard|transaction of lock/.test(String(warning))) warnings.push(String(warning));
  });
  return warnings;
}
