// The page of warning codes.
import { built } from './server.mjs';

export async function warningsPage() {
  const { WARNINGS } = await built('client', 'protocol/warning-codes');
  return [
    '# Warning codes',
    "lockd emits process warnings of the type `LockdWarning`, or prints them on the console of a browser. To log them, use `process.on('warning', listener)`. To silence one, start Node.js with `--disable-warning=CODE`.",
    'An error that no call can report, such as that of a `lockd/redis` command, becomes a warning with its [error code](errors.md).',
    ...Object.keys(WARNINGS)
      .sort()
      .flatMap((code) => [`## ${code}`, WARNINGS[code].meaning, `**Cure:** ${WARNINGS[code].cure}`]),
  ];
}
