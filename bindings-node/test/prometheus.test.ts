// The metrics in a registry of prom-client.

import assert from 'node:assert/strict'

import { AggregatorRegistry, type OpenMetricsContentType, Registry } from 'prom-client'
import { InvalidArgumentError, registerMetrics } from 'zkcoord'

import { scenario } from './support.js'

/** Returns the lines of a text, without those of the requests, to which heartbeats add. */
const lines = (text: string) => text.split('\n').filter((line) => line && !line.includes('request'))

scenario('a registry has the figures of the text', async ({ client }) => {
  const [one, registry] = [await client(), new Registry()]
  registerMetrics(one, registry)
  await one.mutex('/lock', { name: 'a"} 1\n\\n é' }).run(async () => {
    // The labels are in another order.
    const words = (text: string) => lines(text).map((line) => line.split(/[{,}]/).sort())
    assert.deepEqual(words(await registry.metrics()), words(one.metricsText()))
  })
  assert.throws(() => registerMetrics(one, undefined as never), InvalidArgumentError)
  assert.throws(() => registerMetrics(registry as never, registry), InvalidArgumentError)
})

scenario('clients are added up, and so are the workers of a cluster', async ({ client }) => {
  const [clients, registry] = [[await client(), await client()], new Registry<OpenMetricsContentType>()]
  const [remove] = clients.map((each) => registerMetrics(each, registry))
  for (const each of clients) await each.counter('/counter').add()
  const has = async (of: Pick<Registry, 'metrics'>, count: number) =>
    assert(
      lines(await of.metrics()).includes(`zkcoord_counters_changes_total{kind="counter",name="",result="ok"} ${count}`),
    )
  await has(registry, 2)
  const worker = await registry.getMetricsAsJSON()
  await has(AggregatorRegistry.aggregate([worker, worker]), 4)
  remove!()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  await has(registry, 2)
  registerMetrics(clients[0]!, registry)
  await clients[0]!.counter('/counter').add()
  await clients[0]!.close()
  await has(registry, 3)
  clients[0]!.metrics = () => assert.fail('a closed client was read again')
  await has(registry, 3)
})
