// The clients whose metrics one registry of Prometheus or one provider of OpenTelemetry gets.

import * as check from './arguments.js'
import { Client } from './client.js'
import type { Metric, Series } from './metrics.js'

/** @internal */
export function checkClient(client: Client): void {
  if (!(client instanceof Client)) throw check.invalid('client', client, 'must be a client of zkcoord')
}

/**
 * Clients whose metrics are summed, because a registry or a provider accepts each metric only once.
 *
 * Each reading adds a client's change since its previous reading to running totals. So counters never go down, not even by a
 * rounding error, and a client can be dropped after its last reading.
 *
 * @internal
 */
export class Clients {
  readonly #open = new Set<Client>()
  readonly #registered = new WeakSet<Client>()
  readonly #previous = new WeakMap<Client, Map<string, Series>>()
  readonly #totals = new Map<string, { metric: Metric; sums: Map<string, Series> }>()

  /** Adds a client. Adding it again counts nothing twice. */
  add(client: Client): void {
    // Otherwise closed clients would pile up until the next scrape.
    for (const each of this.#open) if (each.state === 'closed') this.#read(each)
    this.#registered.add(client)
    this.#open.add(client)
  }

  /** Removes a client from the gauges. What it has counted so far stays in the totals. */
  remove(client: Client): void {
    if (this.#registered.delete(client)) this.#read(client)
  }

  /** Returns the sums over all clients, past and present. */
  total(): Metric[] {
    for (const client of this.#open) this.#read(client)
    return [...this.#totals.values()].map(({ metric, sums }) => ({ ...metric, series: [...sums.values()] }))
  }

  #read(client: Client): void {
    const isRemoved = !this.#registered.has(client)
    const isLast = isRemoved || client.state === 'closed'
    if (isLast) this.#open.delete(client)
    const previous = this.#previous.getOrInsertComputed(client, () => new Map())
    for (const metric of client.metrics().metrics) {
      const sums = this.#totals.get(metric.name)?.sums ?? new Map<string, Series>()
      this.#totals.set(metric.name, { metric, sums })
      for (let series of metric.series) {
        const key = metric.name + JSON.stringify(series.labels)
        const { state } = series.labels
        if (isLast && metric.type === 'gauge' && (isRemoved || state !== 'closed')) series = { ...series, value: 0 }
        sums.set(key, plus(plus(series, previous.get(key), -1), sums.get(key)))
        previous.set(key, series)
      }
    }
  }
}

function plus(series: Series, other: Series | undefined, sign = 1): Series {
  if (!other) return series
  return {
    labels: series.labels,
    value: series.value + sign * other.value,
    sum: series.sum + sign * other.sum,
    buckets: series.buckets.map(([bound, count], index) => [bound, count + sign * (other.buckets[index]?.[1] ?? 0)]),
  }
}
