version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: { interval: monthly }
  - package-ecosystem: npm
    directory: /bindings-node
    schedule: { interval: monthly }
  - package-ecosystem: pip
    directory: /.ci/tools
    schedule: { interval: monthly }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
