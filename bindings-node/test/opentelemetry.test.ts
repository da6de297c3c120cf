// The SDK of OpenTelemetry gets the metrics, and the span of an acquire below its parent.

import assert from 'node:assert/strict'

import { context, metrics, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { type DataPoint, type Histogram, MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { AcquireTimeoutError, InvalidArgumentError, instrument } from 'zkcoord'

import { eventually, scenario } from './support.js'

class Reader extends MetricReader {
  protected override async onShutdown(): Promise<void> {}
  protected override async onForceFlush(): Promise<void> {}

  /** Returns the data points by the name of the metric and the values of the labels. */
  async points(): Promise<Map<string, unknown>> {
    const { resourceMetrics, errors } = await this.collect()
    assert.deepEqual(errors, [])
    const entries = resourceMetrics.scopeMetrics[0]!.metrics.flatMap(({ descriptor, dataPoints }) =>
      (dataPoints as DataPoint<unknown>[]).map(
        ({ attributes, value }) => [key(descriptor.name, attributes), value] as const,
      ),
    )
    return new Map(entries)
  }
}

const key = (name: string, labels: object) => [name, ...Object.values(labels)].join(' ')

scenario('the SDK gets the figures of the clients', async ({ client }) => {
  const [one, reader] = [await client(), new Reader()]
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  instrument(one, { meterProvider: metrics })
  const mutex = one.mutex('/lock', { name: 'a' })
  for (const rounds of [1, 2]) {
    for (let i = 0; i < 5; i++) await mutex.run(() => assert.rejects(mutex.acquire({ timeout: 10 })))
    await one.counter('/counter', { name: 'b' }).add()
    const [points, figures] = await mutex.run(async () => [await reader.points(), one.metrics()] as const)
    assert.equal(points.get('zkcoord.lock.held mutex a'), 1)
    assert.equal(points.get('zkcoord.counters.changes counter b ok'), rounds)
    assert.equal((points.get('zkcoord.lock.acquire.duration mutex a acquired') as Histogram).count, 6 * rounds)
    for (const { name, type, series } of figures.metrics.filter(({ name }) => !name.includes('request'))) {
      for (const { labels, value, sum, buckets } of series) {
        const point = points.get(key(name, labels)) as Histogram
        if (type !== 'histogram') assert.equal(point, value)
        else if (value > 0) {
          let upTo = 0
          const seen = point.buckets.counts.map((count, index) => {
            upTo += count
            return [point.buckets.boundaries[index] ?? Infinity, upTo]
          })
          assert.deepEqual(seen, buckets)
          assert(Math.abs(point.sum! - sum) < 1e-6)
        }
      }
    }
  }
  const end = instrument(await client(), { meterProvider: metrics })
  assert.equal((await reader.points()).get('zkcoord.session.state connected'), 2)
  end()
  assert.equal((await reader.points()).get('zkcoord.session.state connected'), 1)
  for (const bad of [undefined, {}, { meter: metrics }, { meterProvider: trace }]) {
    assert.throws(() => instrument(one, bad as never), InvalidArgumentError)
  }
})

scenario('a replaced client keeps its counts, and none is reported twice', async ({ client }) => {
  const reader = new Reader()
  const providers = { meterProvider: new MeterProvider({ readers: [reader] }) }
  const [first, second] = [await client(), await client()]
  for (const [before, each] of [first, second, first].entries()) {
    const remove = instrument(each, providers)
    await each.mutex('/lock').run(() => each.counter('/counter').add())
    remove()
    const points = await reader.points()
    assert.equal(points.get('zkcoord.counters.changes counter  ok'), before + 1)
    assert.equal((points.get('zkcoord.lock.hold.duration released mutex ') as Histogram).count, before + 1)
  }
})

scenario('an acquire has a span below its parent', async ({ client }) => {
  const [one, exporter] = [await client(), new InMemorySpanExporter()]
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
  const end = instrument(one, { tracerProvider: trace })
  const mutex = one.mutex('/lock', { name: 'a' })
  const [request, token] = await trace.getTracer('test').startActiveSpan('request', async (span) => {
    const guard = await mutex.acquire()
    assert.equal(await mutex.tryAcquire(), null)
    const [positions, abort] = [[] as number[], new AbortController()]
    const next = mutex.acquire({ onQueued: (position) => positions.push(position) })
    await eventually(() => positions.length === 1, 'it has queued')
    await assert.rejects(mutex.acquire({ signal: abort.signal, onQueued: () => abort.abort() }))
    await assert.rejects(mutex.acquire({ timeout: 0 }), AcquireTimeoutError)
    await guard.release()
    await (await next).release()
    await one.rwLock('/rw').read.run(() => {})
    await one.reentrantMutex('/again').run(() => {})
    await one.semaphore('/permits', { permits: 1 }).run(() => {})
    await one.multiMutex(['/a', '/b']).run(() => {})
    await one.locks.request('web', () => {})
    return [span.spanContext().spanId, guard.token] as const
  })
  end()
  await mutex.run(() => {})

  const spans = exporter.getFinishedSpans()
  for (const span of spans) assert.deepEqual([span.name, span.parentSpanContext?.spanId], ['zkcoord.acquire', request])
  const read = (...keys: string[]) =>
    spans.map(({ attributes }) => keys.map((it) => attributes[`zkcoord.${it}`]).join(' '))
  assert.equal(read('kind', 'name', 'path', 'token')[0], `mutex a /lock ${token}`)
  assert.deepEqual(read('result', 'position').slice(0, 5), [
    'acquired 0',
    'busy ',
    'cancelled 2',
    'timeout 2',
    'acquired 1',
  ])
  assert.deepEqual([spans[2]!.status.code, spans[3]!.status.code], [SpanStatusCode.UNSET, SpanStatusCode.ERROR])
  const others = [
    'read_lock /rw',
    'reentrant_mutex /again',
    'semaphore /permits',
    'multi_mutex /a, /b',
    'write_lock /locks/web',
  ]
  assert.deepEqual(read('kind', 'path').slice(5), others)
})
