/**
 * Entry point of one node of the baseline server, which replicates and syncs requests like lockd but does nothing else.
 * The arguments are the port, the database directory and, for the leader only, the followers' ports. The process prints
 * a line when it is listening.
 */
import { Level } from 'level';
import { WebSocketServer } from 'ws';
import { Leader } from './leader.ts';

const [port, directory, ...followers] = process.argv.slice(2);
const database = new Level<string, Uint8Array>(directory as string, {
  keyEncoding: 'utf8',
  valueEncoding: 'view',
  compression: false,
  writeBufferSize: 32 * 1024 * 1024,
});
await database.open();
let records = 0;
const write = (record: Uint8Array): Promise<void> =>
  database.put(String(++records).padStart(12, '0'), record, {
    keyEncoding: 'utf8',
    valueEncoding: 'view',
    sync: true,
  });

const leader = followers.length === 0 ? undefined : await Leader.connect(followers.map(Number), write);
const server = new WebSocketServer({ host: '127.0.0.1', port: Number(port), perMessageDeflate: false });
server.on('connection', (socket) => {
  if (leader !== undefined) {
    socket.on('message', (frame: Buffer) => leader.receive(socket, frame));
    return;
  }
  let waiting: Buffer[] = [];
  let isWriting = false;
  const writeAll = async (): Promise<void> => {
    isWriting = true;
    while (waiting.length > 0) {
      const frames = waiting;
      waiting = [];
      await write(Buffer.concat(frames));
      // Reply with the number of the last batch written (its first four bytes), which acknowledges earlier batches too.
      socket.send((frames.at(-1) as Buffer).subarray(0, 4));
    }
    isWriting = false;
  };
  socket.on('message', (frame: Buffer) => {
    waiting.push(frame);
    if (!isWriting) void writeAll();
  });
});
server.once('listening', () => process.stdout.write('serving\n'));
