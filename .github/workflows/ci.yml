name: CI

on:
  push:
    branches: [main]
  pull_request:
  # These three run the full tier.
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      full:
        type: boolean
        default: true

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  make:
    strategy:
      fail-fast: false
      matrix:
        # The parts of `make test-full`, or the two halves of `.ci/run`.
        target: >-
          ${{ fromJSON((inputs.full || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
          && '["tests", "searches", "releases", "servers", "packages", "documents"]' || '["test", "check"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      # Debian 12 with Rust and Python 3.11.
      image: rust:1.95-bookworm
      # For the sanitizers, valgrind and mount namespaces.
      options: --cap-add=SYS_PTRACE --security-opt=seccomp=unconfined --security-opt=apparmor=unconfined
    steps:
      - uses: actions/checkout@v4
        with:
          # The suites compare with the releases, which they take from the history.
          fetch-depth: 0
      # The files belong to another user than that of the container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends default-jdk-headless python3-venv systemd valgrind
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest@0.9.114
      # Fetches the newest Python.
      - if: matrix.target != 'test'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.target }}
      - uses: actions/cache@v4
        with:
          path: |
            .build/venv
            bindings-node/node_modules
          key: tools-${{ hashFiles('.ci/setup.sh', '.ci/tools/requirements*.txt', 'bindings-node/package-lock.json') }}
      - if: matrix.target == 'test' || matrix.target == 'check'
        run: make ${{ matrix.target }}
      # The seed follows from the commit, except that each night tries a new one.
      - if: matrix.target != 'test' && matrix.target != 'check'
        run: make test-full PARTS=${{ matrix.target }} SEED=${{ github.event_name == 'schedule' && github.run_number || '' }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.target }}
          path: .build/logs
          include-hidden-files: true

  deny:
    if: inputs.full || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: cargo install --locked cargo-deny@0.19.0 && cargo deny check

  # Shows that the simulator still finds each fault of mutants.toml.
  mutants:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: python3 tests/verification/simulation/mutants.py

  minimum-rust:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: rustup default "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
      - uses: Swatinem/rust-cache@v2
      - run: cargo check --locked --workspace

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
