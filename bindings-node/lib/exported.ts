// The clients whose metrics one registry of Prometheus or one provider of OpenTelemetry gets.

import * as check from './arguments.js'
import { Client } from './client.js'
import type { Metric, Series } from './metrics.js'

/** @internal */
export function checkClient(client: Client): void {
  if (!(client instanceof Client)) throw check.invalid('client', client, 'must be a client of zkcoord')
}

/**
 * Returns the sums over all clients: a registry or a provider takes each metric only once.
 *
 * @internal
 */
export function total(all: readonly (readonly Metric[])[]): Metric[] {
  return (all[0] ?? []).map((metric, index) => ({
    ...metric,
    series: added(all.flatMap((metrics) => metrics[index]?.series ?? [])),
  }))
}

function added(all: Series[]): Series[] {
  const byLabels = new Map<string, Series>()
  for (const series of all) {
    const key = JSON.stringify(series.labels)
    const other = byLabels.get(key)
    byLabels.set(key, {
      labels: series.labels,
      value: series.value + (other?.value ?? 0),
      sum: series.sum + (other?.sum ?? 0),
      buckets: series.buckets.map(([bound, count], index) => [bound, count + (other?.buckets[index]?.[1] ?? 0)]),
    })
  }
  return [...byLabels.values()]
}
