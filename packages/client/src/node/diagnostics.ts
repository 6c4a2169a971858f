import { channel as openChannel } from 'node:diagnostics_channel';
import type { Channel } from '../locks/diagnostics-channels.ts';

export function channel(name: string): Channel | undefined {
  return openChannel(name);
}
