/** A violated guarantee. It ends the run, and the seed replays it. */
export class Violation extends Error {
  override readonly name = 'Violation';
  /** The guarantee's name, in two or three words. The message begins with it. */
  readonly promise: string;

  constructor(promise: string, what: string) {
    super(`${promise}: ${what}`);
    this.promise = promise;
  }
}
