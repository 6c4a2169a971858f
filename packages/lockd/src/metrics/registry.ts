/**
 * The metrics of one node, in the Prometheus text format.
 *
 * Declare a metric in the constructor of the class that records it, and keep the returned object. Recording is then an
 * addition, without lookup or allocation. For labels, declare the name once for each combination of values, so the
 * number of series is fixed. Never put lock names or other client input into a label.
 *
 * The help text is the metric's entry in docs/api. Write the name as a string literal, so that checks find it.
 */
import { invariant } from '@lockd/raft';

export type Labels = Readonly<Record<string, string>>;

/** Whether the scraper may see the metrics of a credential. Null stands for lock names that belong to no credential. */
export type CredentialFilter = (credential: string | null) => boolean;

/**
 * Returns a metric's value at each scrape. An array yields one series per item, for label values that change, such as
 * member names. Undefined yields no series.
 */
export type Collector = (
  mayKnow: CredentialFilter,
) => number | undefined | readonly { readonly labels: Labels; readonly value: number }[];

export interface MetricDescription {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
}

interface Family extends MetricDescription {
  /** For each set of labels, a function that renders that series in the Prometheus text format. */
  readonly series: Map<string, (mayKnow: CredentialFilter) => string>;
}

export class Counter {
  value = 0;

  add(amount = 1): void {
    this.value += amount;
  }
}

export class Histogram {
  /** Inclusive upper bounds in ascending order. The last one is `Infinity`. */
  readonly bounds: Float64Array;
  /** Observations per bucket, not cumulative. */
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = Float64Array.of(...bounds, Number.POSITIVE_INFINITY);
    this.counts = new Float64Array(this.bounds.length);
  }

  /** Records `value`, `times` times, so that a batch needs only one call. */
  observe(value: number, times = 1): void {
    let bucket = 0;
    while (value > (this.bounds[bucket] as number)) bucket++;
    (this.counts[bucket] as number) += times;
    this.sum += value * times;
  }
}

/** Holds a node's metrics. Declaring a series twice, or one name with two types or help texts, throws. */
export class MetricsRegistry {
  readonly #families = new Map<string, Family>();

  counter(name: string, help: string, labels: Labels = {}): Counter {
    const counter = new Counter();
    this.#declare({ name, type: 'counter', help }, labels, () => line(name, labels, counter.value));
    return counter;
  }

  /** Declares a counter whose value is kept elsewhere, such as in the Raft driver. */
  collectedCounter(name: string, help: string, collect: Collector): void {
    this.#declare({ name, type: 'counter', help }, {}, (mayKnow) => collectedLines(name, collect(mayKnow)));
  }

  gauge(name: string, help: string, collect: Collector): void {
    this.#declare({ name, type: 'gauge', help }, {}, (mayKnow) => collectedLines(name, collect(mayKnow)));
  }

  /** `bounds` are the inclusive upper bounds of the buckets, in ascending order and without `Infinity`. */
  histogram(name: string, help: string, bounds: readonly number[], labels: Labels = {}): Histogram {
    const ascends = bounds.every((bound, at) => Number.isFinite(bound) && bound > (bounds[at - 1] ?? -Infinity));
    invariant(ascends, `the buckets of ${name} must be finite and in ascending order`);
    const histogram = new Histogram(bounds);
    this.#declare({ name, type: 'histogram', help }, labels, () => histogramLines(name, labels, histogram));
    return histogram;
  }

  /** Declares a histogram whose label values change, such as members. `collect` returns the current series. */
  collectedHistogram(
    name: string,
    help: string,
    collect: () => readonly { readonly labels: Labels; readonly histogram: Histogram }[],
  ): void {
    this.#declare({ name, type: 'histogram', help }, {}, () =>
      collect()
        .map(({ labels, histogram }) => histogramLines(name, labels, histogram))
        .join(''),
    );
  }

  /** Returns all metrics in the order of their declaration. */
  describe(): MetricDescription[] {
    return [...this.#families.values()].map(({ name, type, help }) => ({ name, type, help }));
  }

  /** Returns the body of `/metrics`. */
  render(mayKnow: CredentialFilter = () => false): string {
    let text = '';
    for (const { name, type, help, series } of this.#families.values()) {
      text += `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}\n`;
      for (const lines of series.values()) text += lines(mayKnow);
    }
    return text;
  }

  #declare(description: MetricDescription, labels: Labels, lines: (mayKnow: CredentialFilter) => string): void {
    const { name, type, help } = description;
    const family = this.#families.get(name) ?? { ...description, series: new Map() };
    const key = labelText(labels);
    invariant(family.type === type && family.help === help, `${name} must have only one type and one help text`);
    invariant(!family.series.has(key), `${name}${key} is declared once`);
    family.series.set(key, lines);
    this.#families.set(name, family);
  }
}

function collectedLines(name: string, collected: ReturnType<Collector> = []): string {
  if (typeof collected === 'number') return line(name, {}, collected);
  return collected.map(({ labels, value }) => line(name, labels, value)).join('');
}

function histogramLines(name: string, labels: Labels, { bounds, counts, sum }: Histogram): string {
  let text = '';
  let count = 0;
  for (const [bucket, bound] of bounds.entries()) {
    count += counts[bucket] as number;
    text += line(`${name}_bucket`, { ...labels, le: numberText(bound) }, count);
  }
  return text + line(`${name}_sum`, labels, sum) + line(`${name}_count`, labels, count);
}

function line(name: string, labels: Labels, value: number): string {
  return `${name}${labelText(labels)} ${numberText(value)}\n`;
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escaped(value).replaceAll('"', '\\"')}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
}

function numberText(value: number): string {
  return value === Number.POSITIVE_INFINITY ? '+Inf' : String(value);
}
