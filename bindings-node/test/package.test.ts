import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import native from '../native.cjs'
import { REFUSING, TIMEOUT, unix } from './support.js'

const read = (name: string) => readFileSync(new URL(`../${name}`, import.meta.url), 'utf8')

test('the package has the version of the core', () => {
  assert.equal((JSON.parse(read('package.json')) as { version: string }).version, native.VERSION)
})

test('the manifest for an installation from git agrees with that of the package', () => {
  const own = JSON.parse(read('package.json'))
  const root = JSON.parse(read('../package.json').replaceAll('bindings-node/', ''))
  for (const key of [
    'name',
    'version',
    'license',
    'engines',
    'main',
    'types',
    'exports',
    'typesVersions',
    'bin',
    'files',
  ]) {
    assert.deepEqual(root[key], own[key], key)
  }
  for (const [name, version] of Object.entries(root.devDependencies)) assert.equal(version, own.devDependencies[name])
})

test('the package runs no scripts when it is installed', () => {
  const { scripts, dependencies } = JSON.parse(read('package.json')) as Record<string, Record<string, string>>
  for (const name of ['preinstall', 'install', 'postinstall', 'prepare']) assert(!(name in scripts!), name)
  assert.equal(dependencies, undefined)
})

unix(test, 'musl')('the error on Alpine Linux names musl', () => {
  const program = `
    const fs = require('node:fs')
    const { readFileSync } = fs
    fs.readFileSync = (path, ...rest) => (path === '/usr/bin/ldd' ? 'musl libc (x86_64)' : readFileSync(path, ...rest))
    require('./native.cjs')`
  const cwd = new URL('..', import.meta.url)
  const { stderr } = spawnSync(process.execPath, ['--eval', program], { cwd, encoding: 'utf8' })
  assert.match(stderr, /no native addon for linux-\w+-musl\. Install it from the git URL.* --allow-git=root /)
})

test('require() and import share their classes, also in a loader that cannot require ES modules', () => {
  const program = `
    const [required, assert] = [require('zkcoord'), require('node:assert')]
    import('zkcoord').then((imported) => {
      assert(required.ZkcoordError)
      for (const [name, value] of Object.entries(required)) assert.strictEqual(imported[name], value, name)
    })`
  const flags = ['--no-experimental-require-module', '--input-type=commonjs', '--eval', program]
  const { status, stderr } = spawnSync(process.execPath, flags, {
    cwd: new URL('..', import.meta.url),
    encoding: 'utf8',
  })
  assert.equal(status, 0, stderr)
})

test('a call is settled although the modules are evaluated again meanwhile, as by jest.resetModules()', () => {
  const program = `
    require('zkcoord').connect('${REFUSING}', { connectTimeout: 100 }).catch((error) => console.log(error.code))
    for (const file of Object.keys(require.cache)) if (!file.endsWith('.node')) delete require.cache[file]
    require('zkcoord')`
  const options = { cwd: new URL('..', import.meta.url), encoding: 'utf8', timeout: TIMEOUT } as const
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=commonjs', '--eval', program], options)
  assert.equal(stdout, 'ERR_ZKCOORD_CONNECTION_LOST\n', stderr)
})

test('native.d.cts declares everything that the addon exports', () => {
  const types = read('native.d.cts')
  for (const [name, value] of Object.entries(native)) {
    assert.match(types, new RegExp(`^export declare (class|function|const) ${name}\\b`, 'm'))
    const prototype = (typeof value === 'function' && (value.prototype as object | undefined)) || {}
    for (const member of Object.getOwnPropertyNames(prototype)) {
      if (member !== 'constructor') assert.match(types, new RegExp(`^  (get )?${member}\\(`, 'm'))
    }
  }
})
