version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
  - package-ecosystem: npm
    directory: /bindings-node
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
  - package-ecosystem: pip
    directory: /.ci/tools
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
