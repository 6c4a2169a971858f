/** Tracks which directions between hosts are cut, and by which faults. */
export class Cuts {
  readonly #cuts = new Map<string, Set<object>>();

  /**
   * Blocks traffic in one direction. The returned function undoes only this block, and returns true if none is left.
   */
  cut(from: string, to: string): () => boolean {
    const key = `${from}>${to}`;
    const cuts = this.#cuts.getOrInsertComputed(key, () => new Set());
    const cut = {};
    cuts.add(cut);
    return () => cuts.delete(cut) && cuts.size === 0;
  }

  /** Ends all cuts from and to this host. */
  mendHost(host: string): void {
    for (const [key, cuts] of this.#cuts) if (key.split('>').includes(host)) cuts.clear();
  }

  mendAll(): void {
    for (const cuts of this.#cuts.values()) cuts.clear();
  }

  has(from: string, to: string): boolean {
    return (this.#cuts.get(`${from}>${to}`)?.size ?? 0) > 0;
  }
}
