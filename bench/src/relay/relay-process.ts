/**
 * Entry point of the relay process, which adds network latency. The arguments are the round trip in milliseconds, then
 * LISTEN:TARGET for each relay. It prints a line when all of them listen.
 */
import { Alarm } from './alarm.ts';
import { startRelay } from './relay.ts';

const clock = new Alarm();
const [roundTripMs, ...relays] = process.argv.slice(2);
for (const relay of relays) {
  const [listen, target] = relay.split(':').map(Number);
  await startRelay(clock, listen as number, target as number, Number(roundTripMs));
}
process.stdout.write('relaying\n');
