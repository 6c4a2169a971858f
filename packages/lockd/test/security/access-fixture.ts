import { type ClientMessage, REPLY, type ServerMessage, TYPE } from '@lockd/client/protocol';
import type { TableLimits } from '../../src/lock-table/state/limits.ts';
import { hashOf } from '../../src/security/parse-access-file.ts';
import { type FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

export type Entries = Readonly<Record<string, object>>;

/** The name of an auth token that is not in the access file, and has all rights. */
export const ROOT = 'root';

export const tokenOf = (name: string): string => `token of ${name}`;

/** Returns an access file in which each credential has the auth token `tokenOf(name)`. */
export function accessText(entries: Entries): string {
  const listed = Object.entries(entries).map(([name, rights]) => [name, { sha256: hashOf(tokenOf(name)), ...rights }]);
  return JSON.stringify(Object.fromEntries(listed), null, 2);
}

/** Two gateways in virtual time, of which n1 leads. */
export class AccessFixture extends GatewayFixture {
  #clients = 0;

  constructor(entries: Entries, level?: number, limits?: TableLimits) {
    super(undefined, {
      accessText: accessText(entries),
      clientToken: tokenOf(ROOT),
      ...(level && { level }),
      ...(limits && { limits }),
    });
  }

  client(name: string, node = 'n1', metadata?: Record<string, string>): Client {
    return new Client(this, name, node, `nonce ${++this.#clients}`, metadata);
  }

  reload(entries: Entries): void {
    this.accessText = accessText(entries);
    for (const node of this.nodes.values()) node.accessFile?.reload();
    this.turn();
  }
}

/** A connection with one session. */
export class Client {
  connection: FixtureConnection;
  readonly session: number;
  seq = 0;
  readonly #fixture: AccessFixture;
  readonly #nonce: string;
  #epoch = 1;
  #id = 1;

  constructor(
    fixture: AccessFixture,
    name: string,
    node: string,
    nonce: string,
    metadata?: Record<string, string>,
    client = 'test',
  ) {
    this.#fixture = fixture;
    this.#nonce = nonce;
    this.connection = fixture.connect(node, { address: '10.0.0.9' }, { credentials: tokenOf(name), client });
    this.send(['open', 1, nonce, 600_000, 0, metadata === undefined ? null : { metadata }]);
    this.session = this.connection.all('opened')[0]?.[REPLY.opened.session] as number;
  }

  /** Sends one frame, and returns the messages that it causes. */
  send(...messages: (ClientMessage | readonly unknown[])[]): ServerMessage[] {
    const before = this.connection.received.length;
    this.connection.send(...messages);
    this.#fixture.turn();
    return this.connection.received.slice(before);
  }

  operation(type: string, ...fields: unknown[]): readonly unknown[] {
    return [type, this.session, ++this.seq, 0, ...fields];
  }

  operate(type: string, ...fields: unknown[]): ServerMessage | undefined {
    return this.send(this.operation(type, ...fields))[0];
  }

  request(type: string, ...fields: unknown[]): ServerMessage | undefined {
    return this.send([type, ++this.#id, ...fields])[0];
  }

  /** Returns the value of a request. Throws if it is refused. */
  result<Value>(type: string, ...fields: unknown[]): Value {
    const reply = this.request(type, ...fields);
    if (reply?.[TYPE] !== 'result') throw new Error(`${type} has no result: ${JSON.stringify(reply)}`);
    return reply[REPLY.result.value] as Value;
  }

  reattach(name: string, node: string): void {
    this.connection.break();
    const sessions = [[this.session, this.#nonce, ++this.#epoch] as const];
    this.connection = this.#fixture.connect(node, { address: '10.0.0.9' }, { credentials: tokenOf(name), sessions });
    this.#fixture.turn();
  }
}

/** Returns the type of a reply, or the code of an error. */
export function kindOf(reply: ServerMessage | undefined): string | undefined {
  return reply?.[TYPE] === 'error' ? reply[REPLY.error.code] : reply?.[TYPE];
}

export function messageOf(reply: ServerMessage | undefined): string | undefined {
  return reply?.[TYPE] === 'error' ? reply[REPLY.error.message] : undefined;
}
