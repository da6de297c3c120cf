// Loads the addon of this platform: the one that was built next to this file, or else the package zkcoord-<platform>.
// It is written by hand, because napi-rs would generate 800 lines, most of them for platforms without an addon.
'use strict'

const platform = require('./platform.cjs')

const BUNDLED = `zkcoord was bundled, but its native addon cannot be. Keep the package out of the bundle, and install it beside it:
  Next.js: serverExternalPackages: ['zkcoord'] in next.config.js
  esbuild: --external:zkcoord
  webpack: externals: { zkcoord: 'commonjs zkcoord' }`

/** Returns whether this code runs in another place than the package. A bundle of ES modules has no `__dirname`. */
function isBundled() {
  return typeof __dirname !== 'string' || !process.getBuiltinModule('node:fs').existsSync(`${__dirname}/platform.cjs`)
}

/** Tools that trace the files of a deployment, those of Next.js and @vercel/nft, recognize this form of a path. */
function pathOfAddon() {
  const path = require('node:path')
  return path.join(__dirname, `zkcoord.${platform}.node`)
}

function load() {
  const names = [isBundled() ? `./zkcoord.${platform}.node` : pathOfAddon(), `zkcoord-${platform}`]
  for (const name of names) {
    try {
      return require(name)
    } catch (error) {
      // An addon that exists but does not load has the more useful error.
      if (error.code === 'ERR_DLOPEN_FAILED' || (error.code !== 'MODULE_NOT_FOUND' && !isBundled())) throw error
    }
  }
  if (isBundled()) throw new Error(BUNDLED)
  const problem = `zkcoord has no native addon for ${platform}: neither ${names.join(' nor ')} exists.`
  if (platform.endsWith('-musl')) {
    throw new Error(`${problem} Alpine Linux has the C library musl: use an image with glibc, such as node:22-slim`)
  }
  throw new Error(`${problem} Build it in a checkout of the repository: cd bindings-node && npm ci && npm run build`)
}

module.exports = load()
