// The metrics of clients for prom-client. The caller passes its registry, so this package does not import it.

import * as check from './arguments.js'
import type { Client } from './client.js'
import { defer } from './defer.js'
import { Clients, checkClient } from './exported.js'
import type { Metric } from './metrics.js'

/**
 * A `Registry` of prom-client.
 * @inline
 */
interface Registry {
  registerMetric(metric: never): void
  getSingleMetric(name: string): unknown
}

const sources = new WeakMap<Registry, Source>()

/**
 * Lets a registry of prom-client read the metrics of the client at each scrape, until it is closed. The figures of several
 * clients are added up, and so are those of a cluster's workers by an `AggregatorRegistry`.
 *
 * @returns a function that removes the client. Its counts stay in the sums, as do those of a closed client
 * @throws {@link InvalidArgumentError} if an argument is invalid
 *
 * @example
 * ```ts
 * import { register } from 'prom-client'
 *
 * registerMetrics(client, register)
 * ```
 */
export function registerMetrics(client: Client, registry: Registry): () => void {
  checkClient(client)
  if (typeof registry?.registerMetric !== 'function') {
    throw check.invalid('registry', registry, 'must be a registry of prom-client, such as its `register`')
  }
  const source = sources.getOrInsertComputed(registry, () => new Source())
  source.clients.add(client)
  // Asked each time, because the registry may have been cleared.
  for (const [index, metric] of client.metrics().metrics.entries()) {
    if (!registry.getSingleMetric(metric.prometheusName))
      registry.registerMetric(collector(metric, index, source) as never)
  }
  return () => source.clients.remove(client)
}

/** The clients of one registry. */
class Source {
  readonly clients = new Clients()
  #metrics: Metric[] | undefined

  /** Returns their figures. A scrape asks for all metrics at one moment, and gets them from one reading. */
  read(): Metric[] {
    if (!this.#metrics) defer(() => (this.#metrics = undefined))
    this.#metrics ??= this.clients.total()
    return this.#metrics
  }
}

/** Returns what a registry takes for a metric. */
function collector({ prometheusName: name, description: help, type }: Metric, index: number, source: Source) {
  const values = () =>
    (source.read()[index]?.series ?? []).flatMap(({ labels, value, sum, buckets }): object[] => {
      if (type !== 'histogram') return [{ labels, value }]
      const bucket = ([bound, count]: readonly [number, number]) => ({
        metricName: `${name}_bucket`,
        labels: { ...labels, le: bound === Infinity ? '+Inf' : bound },
        value: count,
      })
      const rest = [
        { metricName: `${name}_sum`, labels, value: sum },
        { metricName: `${name}_count`, labels, value },
      ]
      return [...buckets.map(bucket), ...rest]
    })
  return {
    name,
    help,
    type,
    aggregator: 'sum',
    async get() {
      // For OpenMetrics the registry takes `_total` off the name.
      return { name: this.name, help, type, aggregator: this.aggregator, values: values() }
    },
    // The figures count since the start of their clients.
    reset() {},
  }
}
