import type { FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

export const OPTIONS = { metadata: { note: 'x'.repeat(1000) } };

/** A session that sends operations of the raw protocol. */
export class Caller {
  readonly connection: FixtureConnection;
  readonly session: number | undefined;
  seq = 0;
  acked = 0;
  readonly #fixture: GatewayFixture;

  constructor(fixture: GatewayFixture, nonce: string, node = 'n1', client = 'test') {
    this.#fixture = fixture;
    this.connection = fixture.connect(node, undefined, { client });
    this.connection.send(['open', 1, nonce, 15_000, 0, null]);
    fixture.turn();
    this.session = this.connection.all('opened')[0]?.[2];
  }

  send(type: string, ...args: unknown[]): void {
    this.connection.send([type, this.session, ++this.seq, this.acked, ...args]);
  }

  /** Sends an operation, and returns the type of the response, or the code of an error. */
  call(type: string, ...args: unknown[]): unknown {
    this.send(type, ...args);
    this.#fixture.turn();
    const answer = this.connection.received.findLast((message) => message[2] === this.seq);
    return answer?.[0] === 'error' ? answer[3] : answer?.[0];
  }

  /** Acquires locks until the node's memory budget has no room even for one without metadata. */
  fill(): void {
    for (const options of [OPTIONS, null])
      while (this.seq < 1000 && this.call('acquire', `greedy ${this.seq + 1}`, 0, null, options) === 'granted');
  }
}
