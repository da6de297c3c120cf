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
    env:
      TIER_PART: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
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
          node-version: 22
      - uses: taiki-e/install-action@ba47c86ac325773530516bb756137ac718732518 # v2.86.5
        with:
          tool: cargo-nextest@0.9.114
      # Fetches the newest Python and actionlint.
      - if: matrix.target != 'test'
        uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          key: ${{ matrix.target }}
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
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
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny@0.19.0 && cargo deny check

  # Shows that the simulator still finds each fault of mutants.toml.
  mutants:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - run: python3 tests/verification/simulation/mutants.py

  minimum-rust:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - run: rustup default "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)"
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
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
      # The runners of Windows have no NASM.
      AWS_LC_SYS_PREBUILT_NASM: "1"
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@a26af69be951a213d495a4c3e4e4022e16d87065 # v5.6.0
        with:
          python-version: "3.13"
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 22
      - run: python -m pip install .
      - run: npm ci
      - run: cmake -S tests/distribution/packages -B .build/c && cmake --build .build/c --config Release
      - run: |
          with_server() { python tests/distribution/packages/with_server.py "$@"; }
          with_server python tests/distribution/packages/lock.py
          with_server node tests/distribution/packages/lock.mjs
          with_server sh -c .build/c/lock
