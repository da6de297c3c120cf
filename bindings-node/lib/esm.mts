// The entry for `import`. All else is CommonJS, which every loader can read, Jest too. So `import` and `require` share one copy of
// the classes.

export * from './index.js'
