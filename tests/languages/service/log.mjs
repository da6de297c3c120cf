// Reads the log that the workers of the service share. Each line is one append, so the order of the lines is that of the events.

import { appendFileSync, openSync, readFileSync } from 'node:fs'

export class Log {
  /** The pid of the worker whose function is running, by subject: a shard, the leader or a job. */
  owners = new Map()
  /** The number of the last batch, by subject. */
  batches = new Map()
  /** The lines that break a promise. */
  faults = { overlaps: [], doneTwice: [], skipped: [], losses: [] }
  events = []
  /** Called after each event. */
  onEvent = () => {}
  /** The subjects whose owner was killed, perhaps between a batch and its checkpoint. */
  #mayRepeat = new Set()
  #path
  #file
  #rest = ''

  constructor(path) {
    appendFileSync(path, '')
    this.#path = path
    this.#file = openSync(path, 'r')
  }

  noteKilled(pid) {
    appendFileSync(this.#path, `killed ${pid}\n`)
  }

  read() {
    const lines = (this.#rest + readFileSync(this.#file, 'utf8')).split('\n')
    this.#rest = lines.pop()
    for (const line of lines) {
      const [kind, pid, subject, number] = line.split(' ')
      const event = { kind, pid: Number(pid), subject, number: Number(number), readAt: performance.now() }
      this.#apply(event, line)
      this.events.push(event)
      this.onEvent()
    }
    return this
  }

  /** Returns the events of one kind, from the position `since` in `events` on. */
  all(kind, since = 0) {
    return this.read()
      .events.slice(since)
      .filter((event) => event.kind === kind)
  }

  /** Returns the subjects that a worker is working on. */
  subjectsOf(pid) {
    return [...this.owners.keys()].filter((subject) => this.owners.get(subject) === pid)
  }

  #apply({ kind, pid, subject, number }, line) {
    if (kind === 'begin') {
      if (this.owners.has(subject)) this.faults.overlaps.push(line)
      this.owners.set(subject, pid)
    }
    if (kind === 'end' && this.owners.get(subject) === pid) this.owners.delete(subject)
    if (kind === 'batch') {
      const last = this.batches.get(subject) ?? 0
      const least = this.#mayRepeat.delete(subject) ? last : last + 1
      if (number < least) this.faults.doneTwice.push(line)
      if (number > last + 1) this.faults.skipped.push(line)
      this.batches.set(subject, number)
    }
    if (kind === 'losses' && subject !== '0') this.faults.losses.push(line)
    if (kind === 'killed') {
      for (const owned of this.subjectsOf(pid)) {
        this.owners.delete(owned)
        this.#mayRepeat.add(owned)
      }
      // A job's success is recorded after its function has ended.
      this.#mayRepeat.add(this.events.findLast((event) => event.pid === pid && isJob(event.subject))?.subject)
    }
  }
}

export const isJob = (subject) => subject.startsWith('job-')
