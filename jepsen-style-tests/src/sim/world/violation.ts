/** Thrown when the simulator finds a violated guarantee. It ends the run, which can be replayed from its seed. */
export class Violation extends Error {
  override readonly name = 'Violation';
  /** The guarantee's name, in two or three words. The message begins with it. */
  readonly promise: string;

  constructor(promise: string, what: string) {
    super(`${promise}: ${what}`);
    this.promise = promise;
  }
}

export function expectThat(isTrue: boolean, promise: string): void {
  if (!isTrue) throw new Violation(promise, 'it is not so');
}
