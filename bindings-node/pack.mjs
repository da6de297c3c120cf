// Runs before `npm pack`, and when npm installs from git: builds the addon for this machine, optimized and without symbols, builds dist/
// again, and copies the licence.

import { spawnSync } from 'node:child_process'
import { copyFileSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const here = fileURLToPath(new URL('.', import.meta.url))

function run(...args) {
  // Standard output belongs to npm, which prints the name of the tarball there.
  const { error, status } = spawnSync(process.execPath, args, { cwd: here, stdio: ['ignore', 2, 'inherit'] })
  if (error) throw error
  if (status !== 0) process.exit(1)
}

run('build.mjs', '--profile', 'quick', '--', '-C', 'strip=symbols')
rmSync(`${here}dist`, { recursive: true, force: true })
run(fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json'))))
copyFileSync(`${here}../LICENSE`, `${here}LICENSE`)
