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
          cargo install --locked cargo-deny@0.19.0
          cargo deny check

  # The test kit needs Linux. So these install from the checkout as users do, and take a lock in each language.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    env:
      ZKCOORD_HOSTS: 127.0.0.1:2181
      ZOOKEEPER: 3.9.4
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.13"
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - run: python -m pip install .
      - run: npm ci
      - run: cmake -S tests/distribution/packages -B .build/c && cmake --build .build/c --config Release
      - run: |
          curl --fail --silent --show-error --location \
            "https://archive.apache.org/dist/zookeeper/zookeeper-$ZOOKEEPER/apache-zookeeper-$ZOOKEEPER-bin.tar.gz" | tar -xz -C .build
          (cd .build/apache-zookeeper-*/lib &&
            exec java -cp '*' -Dzookeeper.admin.enableServer=false org.apache.zookeeper.server.ZooKeeperServerMain 2181 data) >.build/server.log 2>&1 &
          trap 'kill $!' EXIT
          until (: </dev/tcp/127.0.0.1/2181) 2>/dev/null; do
            [ $SECONDS -lt 300 ] || { cat .build/server.log && exit 1; }
            sleep 1
          done
          python tests/distribution/packages/lock.py
          node tests/distribution/packages/lock.mjs
          .build/c/lock
