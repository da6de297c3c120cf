// The figures of a client at one moment.

import * as check from './arguments.js'

/** The figures of a {@link Metric} for one combination of labels. */
export interface Series {
  /** The labels with their values, such as `{ kind: 'mutex', name: 'report' }`. */
  readonly labels: Readonly<Record<string, string>>
  /** The value of a counter or a gauge; of a histogram, the number of durations. */
  readonly value: number
  /** The sum of the durations of a histogram, in seconds as in Prometheus and OpenTelemetry. Otherwise 0. */
  readonly sum: number
  /** The bounds of a histogram in seconds, each with the number of durations up to it. The last is `Infinity`. Otherwise empty. */
  readonly buckets: readonly (readonly [bound: number, count: number])[]
}

/** One of the {@link Metrics}, with all its series. */
export interface Metric {
  /** Its name in OpenTelemetry, such as `'zkcoord.lock.losses'`. */
  readonly name: string
  /** Its name in Prometheus, such as `'zkcoord_lock_losses_total'`. */
  readonly prometheusName: string
  /** Counters and histograms count since the start of the client. */
  readonly type: 'counter' | 'gauge' | 'histogram'
  /** Its unit in OpenTelemetry, such as `'s'` or `'{lock}'`. */
  readonly unit: string
  /** A sentence that says what it counts. */
  readonly description: string
  /** One for each combination of labels. */
  readonly series: readonly Series[]
}

/** The figures of a client at one moment. Returned by {@link Client.metrics}. */
export class Metrics {
  /** All metrics, also those that have no series yet. */
  readonly metrics: readonly Metric[]

  /** @internal */
  constructor(metrics: readonly Metric[]) {
    this.metrics = metrics
  }

  /**
   * Returns the sum of the values of the series that have all these labels.
   *
   * @param metric - either name of a metric
   * @param labels - labels with their values
   * @throws {@link InvalidArgumentError} if no metric has that name
   *
   * @example
   * ```ts
   * const timeouts = client.metrics().value('zkcoord.lock.acquire.duration', { name: 'report', result: 'timeout' })
   * ```
   */
  value(metric: string, labels: Readonly<Record<string, string>> = {}): number {
    const found = this.metrics.find(({ name, prometheusName }) => metric === name || metric === prometheusName)
    if (!found) throw check.invalid('metric', metric, "must be a name like 'zkcoord.lock.held'")
    if (typeof labels !== 'object' || labels === null) throw check.invalid('labels', labels, 'must be an object')
    const wanted = Object.entries(labels)
    const matching = found.series.filter((series) => wanted.every(([label, value]) => series.labels[label] === value))
    return matching.reduce((sum, series) => sum + series.value, 0)
  }
}
