// Hot-path metrics. prom-client checks and hashes labels on every observation, so these histograms
// count into their own buckets, which are summed and handed over at scrape time. An observation
// takes 0.12 µs instead of 0.75, and a count 0.05 instead of 0.38: about 7 µs less for a saga.

import {
  Counter,
  Histogram,
  type HistogramConfiguration,
  type MetricObjectWithValues,
  type MetricValueWithName,
  type Registry,
} from 'prom-client';

/**
 * A map keyed by a list of label values. Joining them into one string would cost more than the rest
 * of an observation.
 */
class LabelTrie<T> {
  readonly #next = new Map<string, LabelTrie<T>>();
  found: T | undefined;

  of(values: readonly string[], from = 0): LabelTrie<T> {
    const value = values[from];
    if (value === undefined) return this;
    let next = this.#next.get(value);
    if (next === undefined) {
      next = new LabelTrie();
      this.#next.set(value, next);
    }
    return next.of(values, from + 1);
  }

  /** Removes and returns all entries whose first label has this value. */
  take(first: string): readonly T[] {
    const taken = this.of([first]).#all();
    this.#next.delete(first);
    return taken;
  }

  #all(): readonly T[] {
    return this.found === undefined
      ? [...this.#next.values()].flatMap((next) => next.#all())
      : [this.found];
  }
}

interface Series<L extends string> {
  readonly labels: Readonly<Partial<Record<L, string>>>;
  /** One count per bucket, plus one for +Inf. */
  readonly counts: number[];
  sum: number;
  count: number;
}

export class FastHistogram<L extends string = never> extends Histogram<L> {
  readonly #name: string;
  /**
   * An empty histogram that supplies the metadata. `super.get` cannot: it calls `getForPromString`,
   * which would recurse.
   */
  readonly #blank: Histogram<L>;
  readonly #labelNames: readonly L[];
  readonly #bounds: readonly number[];
  readonly #series: Series<L>[] = [];
  readonly #byLabels = new LabelTrie<Series<L>>();

  constructor(
    metric: HistogramConfiguration<L> & {
      readonly labelNames: L[];
      readonly buckets: number[];
    },
  ) {
    super(metric);
    this.#name = metric.name;
    this.#blank = new Histogram({ ...metric, registers: [] });
    this.#labelNames = metric.labelNames;
    this.#bounds = metric.buckets;
    // As in prom-client, a metric without labels is exported before its first observation.
    if (metric.labelNames.length === 0) this.#seriesOf([]);
  }

  /** `values` are the label values, in the order of the label names. */
  record(durationMs: number, ...values: readonly string[]): void {
    const seconds = durationMs / 1_000;
    const series = this.#seriesOf(values);
    let at = 0;
    while (at < this.#bounds.length && seconds > (this.#bounds[at] ?? 0)) at += 1;
    series.counts[at] = (series.counts[at] ?? 0) + 1;
    series.sum += seconds;
    series.count += 1;
  }

  /** Removes the series whose first label has this value. */
  forget(first: string): void {
    for (const one of this.#byLabels.take(first)) this.#series.splice(this.#series.indexOf(one), 1);
  }

  override async get(): Promise<MetricObjectWithValues<MetricValueWithName<L>>> {
    const values: MetricValueWithName<L>[] = [];
    for (const series of this.#series) this.#export(series, values);
    return { ...(await this.#blank.get()), values };
  }

  /** The registry prefers this method, which prom-client's types lack. */
  getForPromString(): ReturnType<FastHistogram<L>['get']> {
    return this.get();
  }

  #seriesOf(values: readonly string[]): Series<L> {
    const slot = this.#byLabels.of(values);
    if (slot.found !== undefined) return slot.found;
    const labels: Partial<Record<L, string>> = {};
    for (const [at, name] of this.#labelNames.entries()) labels[name] = values[at] ?? '';
    const counts = new Array<number>(this.#bounds.length + 1).fill(0);
    const series = { labels, counts, sum: 0, count: 0 };
    this.#series.push(series);
    slot.found = series;
    return series;
  }

  #export(series: Series<L>, values: MetricValueWithName<L>[]): void {
    const { labels, counts, sum, count } = series;
    let below = 0;
    for (const [at, bound] of [...this.#bounds, '+Inf'].entries()) {
      below += counts[at] ?? 0;
      const bucket = { ...labels, le: bound } as MetricValueWithName<L>['labels'];
      values.push({ metricName: `${this.#name}_bucket`, labels: bucket, value: below });
    }
    values.push({ metricName: `${this.#name}_sum`, labels, value: sum });
    values.push({ metricName: `${this.#name}_count`, labels, value: count });
  }
}

// ------------------------------------------------------------------------------------------------
// Counters likewise: one map lookup per label. Labels come from bounded sets (index.ts).

interface Count<L extends string> {
  readonly labels: Readonly<Record<L, string>>;
  value: number;
}

export class FastCounter<L extends string> {
  readonly #labelNames: readonly L[];
  readonly #counts: Count<L>[] = [];
  readonly #byLabels = new LabelTrie<Count<L>>();

  constructor(
    registry: Registry,
    metric: { readonly name: string; readonly help: string; readonly labelNames: readonly L[] },
  ) {
    this.#labelNames = metric.labelNames;
    const counts = this.#counts;
    new Counter<L>({
      ...metric,
      labelNames: [...metric.labelNames],
      registers: [registry],
      collect() {
        this.reset();
        for (const { labels, value } of counts) this.inc(labels, value);
      },
    });
  }

  /** Values in the order of the label names. */
  add(values: readonly string[], by = 1): void {
    const slot = this.#byLabels.of(values);
    if (slot.found !== undefined) {
      slot.found.value += by;
      return;
    }
    slot.found = { labels: this.#labelsOf(values), value: by };
    this.#counts.push(slot.found);
  }

  /** Removes the series whose first label has this value. */
  forget(first: string): void {
    for (const one of this.#byLabels.take(first)) this.#counts.splice(this.#counts.indexOf(one), 1);
  }

  #labelsOf(values: readonly string[]): Readonly<Record<L, string>> {
    const labels = {} as Record<L, string>;
    for (const [at, name] of this.#labelNames.entries()) labels[name] = values[at] ?? '';
    return labels;
  }
}

// ------------------------------------------------------------------------------------------------
// Bucket bounds, in seconds.

export function doubling(first: number, last: number): number[] {
  const bounds: number[] = [];
  for (let bound = first; bound < last * 1.5; bound *= 2) bounds.push(bound);
  return bounds;
}

/** The default buckets of prom-client and of dtm's library, on which dtm's dashboards rely. */
export const DTM_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
/** 0.5 ms … 8 s. */
export const API_SECONDS = doubling(0.0005, 8);
/** 0.25 ms … 8 s. */
export const FSYNC_SECONDS = doubling(0.00025, 8);
/** 5 ms … 41 s. */
export const CALL_SECONDS = doubling(0.005, 41);
