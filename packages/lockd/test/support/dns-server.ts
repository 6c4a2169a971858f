import { createSocket } from 'node:dgram';
import dns from 'node:dns';

const TYPE_A = 1;
const HEADER_BYTES = 12;

/** A DNS server on loopback that answers A queries. This process uses it until it is closed. */
export interface DnsServer {
  /** IPv4 addresses by name. Other names do not exist. */
  readonly records: Map<string, readonly string[]>;
  /** A value of NODE_OPTIONS with which a child process uses this server. */
  readonly nodeOptions: string;
  close(): void;
}

export async function startDnsServer(): Promise<DnsServer> {
  const records = new Map<string, readonly string[]>();
  const socket = createSocket('udp4', (query, { port, address }) => socket.send(answer(query, records), port, address));
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
  const server = `127.0.0.1:${socket.address().port}`;
  const previous = dns.getServers();
  dns.setServers([server]);
  const preload = `import dns from 'node:dns'; dns.setServers(['${server}'])`;
  return {
    records,
    nodeOptions: `--import=data:text/javascript;base64,${Buffer.from(preload).toString('base64')}`,
    close() {
      dns.setServers(previous);
      socket.close();
    },
  };
}

function answer(query: Buffer, records: DnsServer['records']): Buffer {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
    labels.push(query.toString('latin1', at, at + length).toLowerCase());
    at += length;
  }
  const known = records.get(labels.join('.'));
  const addresses = query.readUInt16BE(at) === TYPE_A ? (known ?? []) : [];
  return Buffer.concat([
    query.subarray(0, 2),
    // The rest of the DNS header: the response flags (NXDOMAIN for an unknown name), and the numbers of questions and
    // answers.
    Buffer.from([0x81, known === undefined ? 0x83 : 0x80, 0, 1, 0, addresses.length, 0, 0, 0, 0]),
    query.subarray(HEADER_BYTES, at + 4),
    // One answer record per address: a pointer to the name, type A, class IN, a TTL of 0, and the four address bytes.
    ...addresses.map((address) =>
      Buffer.from([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split('.').map(Number)]),
    ),
  ]);
}
