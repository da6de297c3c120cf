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
      image: rust:1.100-bookworm
      # For the sanitizers, valgrind and mount namespaces.
      options: --cap-add=SYS_PTRACE --security-opt=seccomp=unconfined --security-opt=apparmor=unconfined
    env:
      TIER_PART: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The suites compare with the releases, which they take from the history.
          fetch-depth: 0
          persist-credentials: false
      # The files belong to another user than that of the container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends default-jdk-headless python3-venv systemd valgrind
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 26
      - uses: taiki-e/install-action@ba47c86ac325773530516bb756137ac718732518 # v2.86.5
        with:
          tool: cargo-nextest@0.9.114
      # Fetches the newest Python and actionlint.
      - if: matrix.target != 'test'
        uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          key: ${{ matrix.target }}
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            .build/venv
            bindings-node/node_modules
          key: tools-${{ hashFiles('.ci/setup.sh', '.ci/tools/requirements*.txt', 'bindings-node/package-lock.json') }}
      - if: matrix.target == 'test' || matrix.target == 'check'
        run: make "$TIER_PART"
      # The seed follows from the commit, except that each night tries a new one.
      - if: matrix.target != 'test' && matrix.target != 'check'
        run: make test-full PARTS="$TIER_PART" SEED="$NIGHT"
        env:
          NIGHT: ${{ github.event_name == 'schedule' && github.run_number || '' }}
      - if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-${{ matrix.target }}
          path: .build/logs
          include-hidden-files: true

  deny:
    if: inputs.full || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny@0.19.0 && cargo deny check

  # Shows that the simulator still finds each fault of mutants.toml.
  mutants:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: python3 tests/verification/simulation/mutants.py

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
      # The runners of Windows have no NASM.
      AWS_LC_SYS_PREBUILT_NASM: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 26
      - run: python -m pip install .
      - run: npm ci
      - run: cmake -S tests/distribution/packages -B .build/c && cmake --build .build/c --config Release
      - run: |
          with_server() { python tests/distribution/packages/with_server.py "$@"; }
          with_server python tests/distribution/packages/lock.py
          with_server node tests/distribution/packages/lock.mjs
          with_server sh -c .build/c/lock
