/** Sub-buckets per power of two: values are kept to within 1/128, better than 0.8 %. */
const SUB_BUCKET_BITS = 7;
const SUB_BUCKETS = 1 << SUB_BUCKET_BITS;
const LINEAR_LIMIT = SUB_BUCKETS * 2;
/** The largest value that can be recorded is about 2^40 microseconds, or twelve days. */
const MAX_EXPONENT = 40;
const MAX_TRACKABLE = 2 ** MAX_EXPONENT - 1;
const BUCKETS = LINEAR_LIMIT + (MAX_EXPONENT - SUB_BUCKET_BITS - 1) * SUB_BUCKETS;

/** The serialized form of a histogram, for IPC and result files. It lists only the non-empty buckets. */
export interface HistogramData {
  readonly count: number;
  readonly sum: number;
  readonly min: number;
  readonly max: number;
  readonly buckets: readonly (readonly [index: number, count: number])[];
}

/** The statistics that reports show for a histogram, in the unit of its values. All are 0 for an empty histogram. */
export interface HistogramSummary {
  readonly count: number;
  readonly mean: number;
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

/**
 * A log-linear histogram of non-negative integers, with constant memory use. Values are exact below 256, and within 0.8
 * % above. Minimum, maximum and sum are exact. Recording a value does not allocate.
 */
export class Histogram {
  readonly #counts = new Float64Array(BUCKETS);
  #count = 0;
  #sum = 0;
  #min = Number.POSITIVE_INFINITY;
  #max = 0;

  static fromData(data: HistogramData): Histogram {
    const histogram = new Histogram();
    histogram.add(data);
    return histogram;
  }

  get count(): number {
    return this.#count;
  }

  get max(): number {
    return this.#max;
  }

  get min(): number {
    return this.#count === 0 ? 0 : this.#min;
  }

  get mean(): number {
    return this.#count === 0 ? 0 : this.#sum / this.#count;
  }

  /**
   * Records a value, rounded to an integer. Negative values count as 0, and values above twelve days as twelve days.
   */
  record(value: number): void {
    const recorded = clamp(value);
    const index = bucketOf(recorded);
    this.#counts[index] = (this.#counts[index] as number) + 1;
    this.#count += 1;
    this.#sum += recorded;
    if (recorded < this.#min) this.#min = recorded;
    if (recorded > this.#max) this.#max = recorded;
  }

  add(other: HistogramData): void {
    if (other.count === 0) return;
    for (const [index, count] of other.buckets) this.#counts[index] = (this.#counts[index] as number) + count;
    this.#count += other.count;
    this.#sum += other.sum;
    this.#min = Math.min(this.#min, other.min);
    this.#max = Math.max(this.#max, other.max);
  }

  /** Returns the given percentile (0 to 100), accurate to one bucket. Returns 0 for an empty histogram. */
  percentile(percent: number): number {
    if (this.#count === 0) return 0;
    const rank = Math.max(1, Math.ceil((Math.min(percent, 100) / 100) * this.#count));
    if (rank >= this.#count) return this.#max;
    let seen = 0;
    for (let index = 0; index < BUCKETS; index++) {
      seen += this.#counts[index] as number;
      // Clamp the result, because a bucket's upper bound may exceed the largest recorded value.
      if (seen >= rank) return Math.max(this.#min, Math.min(highestIn(index), this.#max));
    }
    return this.#max;
  }

  summary(): HistogramSummary {
    return {
      count: this.#count,
      mean: this.mean,
      p50: this.percentile(50),
      p99: this.percentile(99),
      p999: this.percentile(99.9),
      max: this.#max,
    };
  }

  toData(): HistogramData {
    const buckets: (readonly [number, number])[] = [];
    for (let index = 0; index < BUCKETS; index++) {
      const count = this.#counts[index] as number;
      if (count > 0) buckets.push([index, count]);
    }
    return { count: this.#count, sum: this.#sum, min: this.min, max: this.#max, buckets };
  }
}

function clamp(value: number): number {
  const rounded = Math.round(value);
  if (!(rounded > 0)) return 0;
  return rounded > MAX_TRACKABLE ? MAX_TRACKABLE : rounded;
}

/** The position of the highest set bit. `clz32` alone would not work above 2^32. */
function exponentOf(value: number): number {
  return value < 0x1_0000_0000 ? 31 - Math.clz32(value) : 63 - Math.clz32(Math.floor(value / 0x1_0000_0000));
}

function bucketOf(value: number): number {
  if (value < LINEAR_LIMIT) return value;
  const exponent = exponentOf(value);
  const width = 2 ** (exponent - SUB_BUCKET_BITS);
  return LINEAR_LIMIT + (exponent - SUB_BUCKET_BITS - 1) * SUB_BUCKETS + (Math.floor(value / width) - SUB_BUCKETS);
}

function highestIn(index: number): number {
  if (index < LINEAR_LIMIT) return index;
  const exponent = Math.floor((index - LINEAR_LIMIT) / SUB_BUCKETS) + SUB_BUCKET_BITS + 1;
  const width = 2 ** (exponent - SUB_BUCKET_BITS);
  return (((index - LINEAR_LIMIT) % SUB_BUCKETS) + SUB_BUCKETS + 1) * width - 1;
}
