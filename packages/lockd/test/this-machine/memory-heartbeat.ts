import type { HeartbeatFile } from '../../src/this-machine/heartbeat.ts';

export class MemoryHeartbeat implements HeartbeatFile {
  text: string | undefined;
  isWritable = true;

  read(): string | undefined {
    return this.text;
  }

  write(text: string, mode: 'create' | 'overwrite'): void {
    if (mode === 'create' && this.text !== undefined) throw Object.assign(new Error('exists'), { code: 'EEXIST' });
    if (!this.isWritable) throw new Error('the disk is full');
    this.text = text;
  }

  remove(): void {
    this.text = undefined;
  }
}
