/**
 * An application that embeds lockd. Like `lockd start -o json`, it logs to stderr and prints a line when it is ready.
 */
import { createLogger, type EmbedOptions, embed } from 'lockd';

const log = createLogger({ level: 'info', format: 'json', write: (line) => process.stderr.write(line) });
const { handover, ...options } = JSON.parse(process.argv[2] as string) as EmbedOptions & { handover?: number };
const locks = await embed({ ...options, log });
process.on('SIGTERM', () => void locks.close({ handover }).then(() => process.exit(0)));
process.on('disconnect', () => process.exit(1));
const state = await locks.cluster.settled().catch(() => undefined);
if (state !== undefined) process.stdout.write(`${JSON.stringify({ event: 'ready', state })}\n`);
