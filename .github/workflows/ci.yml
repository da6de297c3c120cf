name: CI

on:
  push:
    branches: [main]
  pull_request:
  # These two run the full tier.
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # Debian 12 with Rust and Python 3.11. `.ci/setup.sh`, which `.ci/run` calls, installs a JDK and ZooKeeper.
      image: rust:1.95-bookworm
      # For the sanitizers and valgrind.
      options: --cap-add=SYS_PTRACE --security-opt=seccomp=unconfined
    steps:
      - uses: actions/checkout@v4
        with:
          # The suites compare with the releases, which they take from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - run: rustup component add clippy rustfmt
      # The files belong to another user than that of the container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          make test-full
          cargo install --locked cargo-deny
          cargo deny check
