// Loads the addon of this platform: the one that was built next to this file, or else the package @zkcoord/<platform>.
// It is written by hand, because napi-rs would generate 800 lines, most of them for platforms without an addon.
'use strict'

const loaders = require('./addons.cjs')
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

/** Returns `undefined` if the module is missing. An addon that exists but does not load has the more useful error. */
function ifFound(load) {
  try {
    return load()
  } catch (error) {
    if (error.code === 'ERR_DLOPEN_FAILED' || (error.code !== 'MODULE_NOT_FOUND' && !isBundled())) throw error
  }
}

function load() {
  const loader = loaders[platform]
  const own = isBundled() ? `./zkcoord.${platform}.node` : pathOfAddon()
  const addon = ifFound(() => require(own)) ?? (loader && ifFound(loader))
  if (addon) return addon
  if (isBundled()) throw new Error(BUNDLED)
  const advice = loader
    ? `Install it with its optional dependency @zkcoord/${platform}`
    : 'Install it from the git URL of its repository (npm install --allow-git=root git+URL), which builds the addon with Rust'
  throw new Error(`zkcoord has no native addon for ${platform}. ${advice}, on the kind of machine on which it runs`)
}

module.exports = load()
