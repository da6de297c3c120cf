// Plays one combination beside a rival, and judges it by the rules in core/src/work. Each assertion names its rule.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

import { eventually } from '../program.mjs'

/** So long that whatever waits for the grace period fails. */
export const SESSION_MS = 400_000
const BACKOFF_MS = 1000
/** The time that a wrong result gets to show itself. No right one depends on it. */
const SETTLE_MS = 400

export class Trial {
  events = []
  stderr = ''
  #folder = mkdtempSync(join(tmpdir(), 'zkcoord-stopping-'))
  #over = new AbortController()

  /** `stage` has the `command`, and the `proxy`, `observer` and `rival` of its server. */
  constructor(combination, stage) {
    Object.assign(this, combination, stage)
    this.path = `/${this.name}`
    this.queue = this.path + (this.isJob ? '/lock' : this.what === 'shards' ? '/locks/0' : '')
  }

  #cue = (name) => writeFileSync(join(this.#folder, name), '')
  #saw = (event) => this.events.includes(event)
  #end = () => this.events.find((event) => /^(returns|raises)/.test(event))
  #contenders = async () => ((await this.observer.children(this.queue)) ?? []).length
  #acquire = () => this.rival.mutex(this.queue).acquire({ signal: this.#over.signal })
  #until = (condition, description) => eventually(condition, description, 50)

  async #hear(event, description = event) {
    await this.#until(() => this.#saw(event) || this.exit, description)
    assert(this.#saw(event), description)
  }

  async play() {
    try {
      await this.#launch()
      await this.#reachTheMoment()
      await this.#stop()
      if (this.isRunning && !(this.who === 'exit' && this.language === 'node')) await this.#judgeRunningCode()
      const finished = performance.now()
      this.#cue('finish')
      if (this.isLoop && ['nobody', 'max_hold'].includes(this.who)) await this.#judgeRetry(finished)
      else await this.#judgeEnd()
    } catch (error) {
      throw new Error(`${error.message}\nevents: ${this.events.join(', ')}\nstderr: ${this.stderr}`)
    } finally {
      this.#over.abort()
      this.child?.kill('SIGKILL')
      await this.blocker?.release()
      rmSync(this.#folder, { recursive: true })
    }
  }

  async #launch() {
    const { proxy, path, what, who, calls, when } = this
    const [program, ...args] = this.command
    const moment = when === 'outage' && this.isLoop ? 'write' : when
    await this.observer.create(`${path}-progress`, '0')
    this.child = spawn(program, [...args, proxy.address, SESSION_MS, this.#folder, path, what, who, calls, moment])
    createInterface({ input: this.child.stdout }).on('line', (line) => this.events.push(line))
    this.child.stderr.on('data', (chunk) => (this.stderr += chunk))
    this.child.on('close', (...exit) => (this.exit = exit))
    await this.#hear('ready')
  }

  async #reachTheMoment() {
    if (this.when === 'before') return
    if (this.when === 'waiting') {
      this.blocker = await this.#acquire()
      this.#cue('start')
      return await this.#until(async () => (await this.#contenders()) === 2, 'it waits for the lock')
    }
    this.#cue('start')
    await this.#hear('called')
    if (this.isRunning) await this.#queueRival()
    if (this.when === 'write') await this.#holdWrite()
    if (this.when === 'outage') await this.#beginOutage()
    if (this.when === 'on_error') await this.#judgeHandler()
  }

  async #queueRival() {
    const note = (guard) => this.events.push('rival') && guard.release()
    this.#acquire().then(note, () => {})
    await this.#until(async () => (await this.#contenders()) === 2, 'the rival queues')
  }

  async #holdWrite() {
    await this.proxy.holdReplies()
    this.#cue('write')
    await this.#hear('writing')
  }

  async #beginOutage() {
    if (!this.isLoop) return await this.proxy.refuse()
    // The rival takes over, so that the loop cannot retry before it is stopped.
    const takingOver = this.#acquire().catch(() => {})
    await this.#until(async () => (await this.#contenders()) === 2, 'the rival queues')
    await this.proxy.swallowReply('multi')
    this.#cue('write')
    await this.#until(() => this.stderr || this.#end(), 'rule 5: the failed write is reported')
    assert(!this.#end(), 'rule 4: an outage ends no loop')
    this.blocker = await takingOver
    await this.proxy.refuse()
  }

  async #judgeHandler() {
    await this.#hear('reports', 'rule 5: on_error gets the failure')
    // Shards do not wait for each other's handlers.
    if (this.what === 'shards') return
    await sleep(BACKOFF_MS + SETTLE_MS)
    await this.#until(async () => (await this.#contenders()) === 0, 'rule 3: a busy loop claims nothing')
  }

  async #stop() {
    if (this.who === 'signal') this.child.kill('SIGTERM')
    this.#cue('stop')
    if (this.who !== 'nobody') await this.#hear('stopping')
    if (this.calls !== 'none' && (!this.isRunning || this.isFromInside || this.calls === 'leave')) {
      await this.#hear('stopped', 'rule 6: the stop waits neither for its caller nor for a lock')
    } else await sleep(SETTLE_MS)
    this.#cue('start')
    await this.proxy.holdReplies(false)
    if (this.isRunning || this.who === 'nobody') await this.proxy.refuse(false)
  }

  /** Code that could not notice the loss is not told. Nor is a job, unless Python's main thread closes in it. */
  get #isTold() {
    if (this.who === 'max_hold' || (this.who === 'cancel' && this.language !== 'node')) return true
    const keepsGuard = this.isJob && !(this.language === 'python' && this.isFromInside && this.calls.includes('close'))
    return !keepsGuard && this.hasGuard
  }

  async #judgeRunningCode() {
    if (this.#isTold) await this.#hear('told', 'rule 2: the code is told at once')
    if (this.who === 'max_hold') return
    await sleep(SETTLE_MS)
    assert(!this.#saw('rival') && !this.exit, 'rule 1: the lock outlives the code')
    assert(!this.#saw('ended'), 'rule 2: a cleanup is not cut short')
    assert.equal(this.#saw('told'), this.#isTold, 'rule 2: a job keeps its guard')
    if (this.calls.includes('close')) assert.equal(this.#saw('stopped'), this.isFromInside, 'rule 1: the close waits')
  }

  async #judgeRetry(finished) {
    await this.blocker?.release()
    await this.#until(() => this.#saw('again') || this.#end(), 'rule 4: the function is called again')
    assert(this.#saw('again'), 'rule 4: the loop goes on')
    if (this.who !== 'max_hold') return
    assert(performance.now() - finished >= BACKOFF_MS, 'rule 5: a back-off follows')
    await this.#until(() => /max_?hold/i.test(this.stderr), 'rule 5: an exceeded limit is reported')
  }

  /** Returns a pattern for how `run` ends. */
  get #expectedEnd() {
    if (this.who === 'cancel') return /raises CANCELLED/
    if (this.isLoop) return this.calls === 'close' && !this.isJob ? /raises CLOSED/ : /returns/
    if (!this.isRunning) return this.isJob && this.when === 'waiting' ? /returns/ : /raises CLOSED/
    // Node's function only listens to the signal, which does not show that it has seen the loss.
    if (this.what === 'mutex' && this.who === 'max_hold') return /raises LOCK_LOST/
    return this.#isTold && ['once', 'locked'].includes(this.what) ? /raises LOCK_LOST/ : /returns/
  }

  /** Python's log goes to stderr by default. It shows an outage, a handled failure, and a job that is not recorded. */
  get #mayPrint() {
    if (!['python', 'asyncio'].includes(this.language)) return this.when === 'outage' && this.isLoop
    if (['outage', 'on_error'].includes(this.when)) return true
    return this.isJob && this.isRunning && this.#isTold
  }

  /** Returns a pattern for the whole of stderr after a stop that involves no failure. */
  get #expectedLog() {
    const logsLoss = ['python', 'asyncio'].includes(this.language) && this.who === 'max_hold'
    return logsLoss ? /^lock lost .*held for longer than max_hold\n$/ : /^$/
  }

  async #judgeEnd() {
    if (this.who !== 'exit') {
      const end = await this.#until(() => this.#end() ?? this.exit, 'rule 6: run ends')
      assert.match(String(end), this.#expectedEnd, 'rule 4: run ends as it was asked to')
      if (this.calls !== 'none') await this.#hear('stopped', 'rule 6: the close ends with the code')
      await this.#judgeRelease()
      this.#cue('exit')
    }
    assert.deepEqual(await this.#until(() => this.exit, 'rule 6: it exits'), [0, null], 'rule 4: nothing crashes')
    await this.#judgeRelease()
    assert.equal(this.#saw('called'), !['before', 'waiting'].includes(this.when), 'rule 3: no work starts')
    if (!this.#mayPrint) assert.match(this.stderr, this.#expectedLog, 'rule 5: a planned stop prints nothing else')
    if (!this.isJob || !this.isRunning) return
    const { lastSuccess } = await this.rival.once(this.path).status()
    assert.equal(lastSuccess !== null, this.#saw('ended') && !this.#isTold, 'rule 7: what finished, counts')
  }

  async #judgeRelease() {
    // Without a connection, the node stays until the session expires.
    if (this.when === 'outage') return
    await this.#until(async () => (await this.#contenders()) === (this.blocker ? 1 : 0), 'rule 6: the lock is free')
  }
}
