// Writes the manifests of the packages for npm. That of bindings-node names no package of an addon: until those names are registered,
// anybody could publish under them, and `npm ci` would install that.
//
//     node packaging/npm.mjs FOLDER           the package zkcoord, with the addons as optional dependencies
//     node packaging/npm.mjs FOLDER TARGET    the package of one addon

import { readFileSync, writeFileSync } from 'node:fs'

const read = (file) => JSON.parse(readFileSync(new URL(file, import.meta.url), 'utf8'))
const {
  scripts: _scripts,
  devDependencies: _tools,
  napi: _napi,
  files: _files,
  ...main
} = read('../bindings-node/package.json')
const [folder, target] = process.argv.slice(2)

function write(manifest) {
  writeFileSync(`${folder}/package.json`, `${JSON.stringify(manifest, null, 2)}\n`)
}

if (target) {
  // npm accepts provenance only from the repository that the package names.
  const { version, license, engines, repository } = main
  const [os, cpu, abi] = target.split('-')
  const description = `The native addon of zkcoord for ${target}`
  // npm knows a C library only on Linux, and elsewhere skips a package that names one.
  const libc = os === 'linux' ? [abi === 'gnu' ? 'glibc' : abi] : undefined
  const platform = { os: [os], cpu: [cpu], libc }
  // In a scope, nobody else can take a platform's name, and npm's spam filter accepts that of Windows.
  const name = `@zkcoord/${target}`
  write({ name, version, description, license, repository, engines, main: 'index.cjs', ...platform })
  // Tools that trace the files of a deployment follow this form of a path. Bundlers do not, and would fail at the addon.
  const load = `const path = require('node:path')\nmodule.exports = require(path.join(__dirname, 'zkcoord.node'))\n`
  writeFileSync(`${folder}/index.cjs`, load)
  writeFileSync(`${folder}/README.md`, `${description}. The package \`zkcoord\` installs it.\n`)
} else {
  const targets = read('targets.json').map(({ name }) => name)
  write({ ...main, optionalDependencies: Object.fromEntries(targets.map((it) => [`@zkcoord/${it}`, main.version])) })
  // Those tools follow only names that are spelled out. Bundlers accept a missing package only within `try`.
  const loaders = targets.map(
    (it) => `exports['${it}'] = () => {
  try {
    return require('@zkcoord/${it}')
  } catch (error) {
    if (error.code !== 'MODULE_NOT_FOUND') throw error
  }
}
`,
  )
  writeFileSync(`${folder}/addons.cjs`, loaders.join(''))
}
