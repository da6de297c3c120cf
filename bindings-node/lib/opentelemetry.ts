// The metrics of clients for @opentelemetry/api. The caller passes its providers, so this package does not import it.
//
// Counters and gauges are observed. OpenTelemetry cannot observe a histogram, so each collection records the durations that are
// new. The core has only their buckets and their sum, so durations are chosen that have the same.

import native from '../native.cjs'
import * as check from './arguments.js'
import type { Client } from './client.js'
import { Clients, checkClient } from './exported.js'
import type { Metric, Series } from './metrics.js'
import { type Tracer, tracingOf } from './span.js'

type Labels = Series['labels']
type Options = { unit: string; description: string; advice?: { explicitBucketBoundaries: number[] } }
type Histogram = { record(value: number, labels: Labels): void }
type Observer = { observe(instrument: object, value: number, labels: Labels): void }

/** The part of a `Meter` that is used here. */
interface Meter {
  createHistogram(name: string, options: Options): Histogram
  createObservableCounter(name: string, options: Options): object
  createObservableUpDownCounter(name: string, options: Options): object
  addBatchObservableCallback(callback: (observer: Observer) => void, instruments: never[]): void
}

/**
 * Providers of @opentelemetry/api. Its `metrics` and `trace` stand for the global ones.
 * @inline
 */
interface Providers {
  /** Gets the metrics. A global one must have been set before. */
  meterProvider?: { getMeter(name: string, version: string): Meter } | undefined
  /** Gets a span for each acquire. */
  tracerProvider?: { getTracer(name: string, version: string): Tracer } | undefined
}

const reportedTo = new WeakMap<Meter, Clients>()

/**
 * Reports the metrics of the client to OpenTelemetry at each collection, and makes a span for each acquire of one of its locks. The
 * figures of several clients are added up.
 *
 * @param providers - one of them, or both
 * @returns a function that ends both
 * @throws {@link InvalidArgumentError} if an argument is invalid
 *
 * @example
 * ```ts
 * import { metrics, trace } from '@opentelemetry/api'
 *
 * instrument(client, { meterProvider: metrics, tracerProvider: trace })
 * ```
 */
export function instrument(client: Client, providers: Providers): () => void {
  checkClient(client)
  const { meterProvider, tracerProvider } = check.options(providers, ['meterProvider', 'tracerProvider'], 'providers')
  if (!meterProvider && !tracerProvider)
    throw check.invalid('providers', providers, 'must have a meterProvider or a tracerProvider')
  if (meterProvider) check.callable('meterProvider.getMeter', meterProvider.getMeter)
  if (tracerProvider) check.callable('tracerProvider.getTracer', tracerProvider.getTracer)
  const meter = meterProvider?.getMeter('zkcoord', native.VERSION)
  const reported = meter && (reportedTo.get(meter) ?? createInstruments(meter, client.metrics().metrics))
  reported?.add(client)
  if (tracerProvider) tracingOf(client).tracer = tracerProvider.getTracer('zkcoord', native.VERSION)
  return () => {
    reported?.remove(client)
    if (tracerProvider) tracingOf(client).tracer = undefined
  }
}

function createInstruments(meter: Meter, metrics: readonly Metric[]): Clients {
  const [reported, recorded] = [new Clients(), new Map<string, Series>()]
  const [histograms, observed] = [new Map<string, Histogram>(), new Map<string, object>()]
  // All histograms have the same buckets.
  const { buckets = [] } = metrics.flatMap(({ series }) => series).find(({ buckets }) => buckets.length > 0) ?? {}
  const advice = { explicitBucketBoundaries: buckets.slice(0, -1).map(([bound]) => bound) }
  for (const { name, type, unit, description } of metrics) {
    if (type === 'histogram') histograms.set(name, meter.createHistogram(name, { unit, description, advice }))
    else if (type === 'counter') observed.set(name, meter.createObservableCounter(name, { unit, description }))
    else observed.set(name, meter.createObservableUpDownCounter(name, { unit, description }))
  }
  // The SDK calls back before it reads the histograms.
  const collect = (observer: Observer) => {
    const total = reported.total()
    catchUp(total, recorded, histograms)
    for (const { name, series } of total) {
      const instrument = observed.get(name)
      if (instrument) for (const { value, labels } of series) observer.observe(instrument, value, labels)
    }
  }
  meter.addBatchObservableCallback(collect, [...observed.values()] as never[])
  reportedTo.set(meter, reported)
  return reported
}

/** Records the durations that are new. */
function catchUp(metrics: readonly Metric[], last: Map<string, Series>, histograms: Map<string, Histogram>): void {
  for (const { name, series: all } of metrics) {
    const histogram = histograms.get(name)
    if (!histogram) continue
    for (const series of all) {
      const key = name + JSON.stringify(series.labels)
      if (series.value === (last.get(key)?.value ?? 0)) continue
      for (const { duration, count } of durationsBetween(last.get(key), series)) {
        for (let done = 0; done < count; done++) histogram.record(duration, series.labels)
      }
      last.set(key, series)
    }
  }
}

/** Returns durations that turn the buckets and the sum of one series into those of the other. */
function durationsBetween(before: Series | undefined, now: Series): { duration: number; count: number }[] {
  const sum = now.sum - (before?.sum ?? 0)
  const upTo = (index: number) => (now.buckets[index]?.[1] ?? 0) - (before?.buckets[index]?.[1] ?? 0)
  const buckets = now.buckets.map(([bound], index) => {
    const low = now.buckets[index - 1]?.[0] ?? 0
    return { low, high: bound === Infinity ? Math.max(sum, 2 * low) : bound, count: upTo(index) - upTo(index - 1) }
  })
  // Each is at the same share of the width of its bucket, and above its lower bound.
  const least = buckets.reduce((all, { low, count }) => all + low * count, 0)
  const width = buckets.reduce((all, { low, high, count }) => all + (high - low) * count, 0)
  const share = Math.max((sum - least) / width, 1e-9)
  return buckets.map(({ low, high, count }) => ({ duration: Math.min(low + (high - low) * share, high), count }))
}
