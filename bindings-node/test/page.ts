// The code of documentation pages, run as users do.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

// Inside the package, where Node finds `zkcoord` and the frameworks.
const folder = new URL('docs/', import.meta.url)
mkdirSync(folder, { recursive: true })
// Other versions of the frameworks, from .ci/suites/oldest.sh.
const frameworks = process.env.ZKCOORD_TEST_FRAMEWORKS
if (frameworks) symlinkSync(frameworks, new URL('node_modules', folder))

/** Returns the code blocks of a page in a language. */
export function blocks(page: string, language = 'js'): string[] {
  const text = readFileSync(new URL(`../../docs/${page}.md`, import.meta.url), 'utf8')
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map((match) => match[1]!)
}

/** Returns the code of a file in examples/. */
export const example = (name: string) => readFileSync(new URL(`../../examples/${name}`, import.meta.url), 'utf8')

/** Returns the only program among the blocks that contains `mark`. */
export function find(blocks: string[], mark: string): string {
  const found = blocks.filter((block) => block.startsWith('import ') && block.includes(mark))
  assert.equal(found.length, 1, `${found.length} programs have ${mark}`)
  return found[0]!
}

/** Writes a file next to which its imports are found, and returns its path. */
export function write(name: string, code: string): string {
  const file = new URL(name, folder)
  writeFileSync(file, code)
  return fileURLToPath(file)
}

/** Runs a file, by default with a free port for a server. Bounded by a minute. */
export function run(file: string, hosts: string, { cwd = '.', port = '0' } = {}) {
  const env = { ...process.env, ZKCOORD_HOSTS: hosts, PORT: port }
  const child = spawn(process.execPath, [file], { cwd, env, stdio: ['ignore', 'pipe', 'inherit'], timeout: 60_000 })
  let output = ''
  child.stdout.on('data', (chunk) => (output += String(chunk)))
  const ended = once(child, 'close').then(([code, signal]: unknown[]) => ({ code, signal, output }))
  return { child, ended, output: () => output }
}

/** The end of a program that succeeds with this output. */
export const prints = (output: string) => ({ code: 0, signal: null, output })
