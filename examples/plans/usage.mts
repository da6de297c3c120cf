// Calls per day and tokens per month, in each customer's time zone. See README.md in this folder.

import { type Client, CounterOverflowError, keyPath, type WindowCounter } from 'zkcoord'

const DAY = 86_400_000
const timeout = 10_000

export interface Customer {
  name: string
  zone: string
  callsPerDay: number
  tokensPerMonth: number
}

export interface Quota {
  used: number
  remaining: number
  resetsAt: Date
}

/** Names the period that contains a time. The Swedish locale writes dates as 2027-01-31. */
type Period = (time: number, timeZone: string) => string
const dayOf: Period = (time, timeZone) => new Date(time).toLocaleDateString('sv', { timeZone })
const monthOf: Period = (time, timeZone) => dayOf(time, timeZone).slice(0, 7)

/** Returns when the next period begins. It searches, because `Date` cannot calculate in a given time zone. */
function endOf(period: Period, time: number, zone: string): Date {
  const name = period(time, zone)
  for (let step = 2 ** 31; step >= 1; step /= 2) if (period(time + step, zone) === name) time += step
  return new Date(time + 1)
}

function monthlyTokens(client: Client, customer: Customer, month: string): WindowCounter {
  // The window covers two months, so the count stays whole for as long as it may be billed.
  return client.windowCounter(keyPath(`/plans/tokens/${month}`, customer.name), { window: 70 * DAY })
}

/** A customer's usage in the day and month that contain `now`. Make one for each request. */
export class Usage {
  readonly #customer: Customer
  readonly #now: number
  readonly #calls: WindowCounter
  readonly #tokens: WindowCounter

  constructor(client: Client, customer: Customer, now: number) {
    this.#customer = customer
    this.#now = now
    const path = keyPath(`/plans/calls/${dayOf(now, customer.zone)}`, customer.name)
    this.#calls = client.windowCounter(path, { window: 3 * DAY, max: customer.callsPerDay })
    this.#tokens = monthlyTokens(client, customer, monthOf(now, customer.zone))
  }

  /** Calls `work`, which returns its cost in tokens. Returns `false` instead if the plan is used up. */
  async call(work: () => Promise<number>): Promise<boolean> {
    if ((await this.#tokens.count({ timeout })) >= this.#customer.tokensPerMonth) return false
    try {
      await this.#calls.add(1, { timeout })
    } catch (error) {
      if (error instanceof CounterOverflowError) return false
      throw error
    }
    await this.#tokens.add(await work(), { timeout })
    return true
  }

  async report(): Promise<{ calls: Quota; tokens: Quota }> {
    return {
      calls: await this.#quota(this.#calls, this.#customer.callsPerDay, dayOf),
      tokens: await this.#quota(this.#tokens, this.#customer.tokensPerMonth, monthOf),
    }
  }

  async #quota(counter: WindowCounter, limit: number, period: Period): Promise<Quota> {
    const used = Number(await counter.count({ timeout }))
    return { used, remaining: Math.max(limit - used, 0), resetsAt: endOf(period, this.#now, this.#customer.zone) }
  }
}

/** Calls `invoice` with the last month and its tokens, unless that is done. Any replica may call it at any time. */
export async function billLastMonth(
  client: Client,
  customer: Customer,
  now: number,
  invoice: (month: string, tokens: bigint) => Promise<void>,
): Promise<void> {
  // Give running calls ten minutes to add their cost.
  const thisMonth = monthOf(now - 600_000, customer.zone)
  const month = monthOf(Date.parse(thisMonth) - DAY, 'UTC')
  const tokens = monthlyTokens(client, customer, month)
  const job = client.once(keyPath('/plans/invoices', customer.name), { key: month })
  // Don't stand by for another replica. If that one fails, the next call bills the month.
  await job.run(async () => invoice(month, await tokens.count({ timeout })), { timeout: 0 })
}
