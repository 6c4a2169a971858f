import type { Caller } from '../requests/responder.ts';

/** What the listener knows about a new connection. */
export interface Arrival extends Pick<Caller, 'address' | 'certificate'> {
  /** Why the connection is refused. The client is told. Undefined if it is not refused. */
  readonly refusal?: string | undefined;
  /**
   * Whether the connection came beyond the bound. A visitor may only ask questions, and open no session. Default:
   * false.
   */
  readonly isVisitor?: boolean | undefined;
}
