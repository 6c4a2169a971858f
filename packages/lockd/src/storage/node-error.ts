import { printable } from '@lockd/client/protocol';

/** Why a node could not be started. */
export type StartErrorCode = 'configuration' | 'listen' | 'data-directory';

export class NodeStartError extends Error {
  override readonly name = 'NodeStartError';
  readonly code: StartErrorCode;

  constructor(code: StartErrorCode, message: string, cause: unknown) {
    super(printable(message), { cause });
    this.code = code;
  }
}

/** Thrown if a node is asked after it has stopped. */
export class NodeStoppedError extends Error {
  override readonly name = 'NodeStoppedError';
  readonly code = 'stopped';

  constructor(node: string) {
    super(`the node ${node} has stopped`);
  }
}
