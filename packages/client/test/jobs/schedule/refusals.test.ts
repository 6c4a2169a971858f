import { afterEach, describe, expect, test, vi } from 'vitest';
import { settingsOf } from '../../../src/jobs/schedule/settings.ts';
import { connected } from '../../support/setup.ts';

const JANUARY = Date.parse('2027-01-15T12:00Z');
const nothing = (): void => {};

describe('a pattern without `timeZone`', () => {
  afterEach(() => vi.unstubAllEnvs());

  const textIn = (zone: string, pattern: string, options?: object): string => {
    vi.stubEnv('TZ', zone);
    return settingsOf(pattern, [options, nothing], JANUARY).times.text;
  };

  test.each([
    [
      'America/New_York',
      ['0 3 * * *', '@monthly', '0 */2 * * *', '0 * * * MON', '* * 1 * *', '* * * 6 *', '0 * L * *'],
    ],
    ['Europe/London', ['0 3 * * *', '0 */2 * * *']],
    ['Asia/Kolkata', ['@hourly', '15 * * * *', '*/20 * * * *']],
    ['Asia/Kathmandu', ['*/10 * * * *']],
  ])('is refused in %s if it has other ticks there', (zone, patterns) => {
    for (const pattern of patterns) {
      for (const options of [undefined, { timeZone: undefined }])
        expect(() => textIn(zone, pattern, options)).toThrow(
          /needs a `timeZone`.*\{ timeZone: 'UTC' \} keeps the times/,
        );
      expect(textIn(zone, pattern, { timeZone: 'UTC' })).toBe(`${pattern} UTC`);
    }
  });

  test.each([
    ['UTC', ['0 3 * * *', '@monthly']],
    ['Atlantic/Reykjavik', ['0 3 * * *']],
    ['America/New_York', ['@hourly', '15 * * * *', '0 0 */1 ? * *', '@every 1d']],
    ['Asia/Dubai', ['0 */2 * * *']],
    ['Asia/Kathmandu', ['* * * * *', '*/5 * * * *', '*/15 * * * *', '*/10 * * * * *']],
  ])('is read in UTC in %s if it has the same ticks there', (zone, patterns) => {
    for (const pattern of patterns) expect(textIn(zone, pattern)).toBe(`${pattern} UTC`);
  });

  test.each([
    ['America/New_York', 'America/New_York'],
    ['Etc/GMT+5', 'Europe/Berlin'],
    ['EST5', 'Europe/Berlin'],
  ])('in %s has an error that suggests %s', (zone, suggested) => {
    expect(() => textIn(zone, '@daily')).toThrow(`a name such as '${suggested}'`);
  });
});

test('a second schedule of one name is refused until the first is stopped', async () => {
  const { client } = await connected();
  const first = client.schedule('cleanup', '@every 1h', nothing);
  for (const pattern of ['@every 1h', '@every 2h'])
    expect(() => client.schedule('cleanup', pattern, nothing)).toThrow(/"cleanup" already exists.*stop\(\) first/);
  expect(first.next).toBeDefined();
  const stopped = first.stop();
  const second = client.schedule('cleanup', '@every 2h', nothing);
  await first.stop().then(() => stopped);
  expect(() => client.schedule('cleanup', '@every 1h', nothing)).toThrow(/already exists/);
  expect([first.next, second.next]).toEqual([undefined, expect.any(Date)]);
});
