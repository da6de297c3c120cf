# A tag runs the full tier, builds all packages, tries each on its own kind of machine, and publishes them.
# Started by hand, it publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-full:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: rust:1.95-bookworm
    outputs:
      targets: ${{ steps.targets.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(node --print "require('./package.json').version")"
      - id: targets
        run: echo "names=$(node --print "JSON.stringify(require('./packaging/targets.json').map(({ name }) => name))")" >>"$GITHUB_OUTPUT"
      - run: cargo publish --dry-run --locked -p zkcoord-at-exit -p zkcoord-any-host-name -p zkcoord-sasl -p zkcoord-ensemble -p zkcoord-memory-server -p zkcoord
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends default-jdk-headless python3-venv
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest@0.9.114
      - run: make dist
      - run: .ci/suites/packages.sh --built
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist

  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.build.outputs.targets) }}
    runs-on: ${{ contains(matrix.target, 'arm64') && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 30
    env:
      TARGET: ${{ matrix.target }}
      SYSTEM: ${{ endsWith(matrix.target, 'musl') && 'alpine' || 'bookworm' }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: .ci/setup.sh zookeeper
      - run: cargo build --locked --package zkcoord-testkit
      # Rust's images have a C compiler. The certificates of the server are below /tmp.
      - run: |
          for pair in python=python:3.11 node=node:22 c=rust:1.95; do
            target/debug/zkcoord-testkit run --tls -- docker run --rm --network host --volume /tmp:/tmp --volume "$PWD:/zkcoord:ro" \
              --env ZKCOORD_TLS_HOSTS --env ZKCOORD_TLS_CA --env ZKCOORD_TLS_CERT --env ZKCOORD_TLS_KEY \
              "${pair#*=}-$SYSTEM" /zkcoord/tests/distribution/packages/try.sh "${pair%=*}" "$TARGET"
          done

  # It skips what is published already, so that it can be run again.
  publish:
    if: github.ref_type == 'tag'
    needs: [test-full, try]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: release
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          # Its npm has trusted publishing.
          node-version: 24
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: dist/SHA256SUMS
      - run: mkdir dist-python && cp dist/*.whl dist/zkcoord-*.tar.gz dist-python
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: dist-python
          skip-existing: true
      # The addons first, so that the package never names one that is missing.
      - run: |
          for file in dist/zkcoord-linux-*.tgz dist/zkcoord-[0-9]*.tgz; do
            name=$(basename "$file" "-${GITHUB_REF_NAME#v}.tgz")
            npm view "$name@${GITHUB_REF_NAME#v}" version || npm publish --provenance --access public "./$file"
          done
      - id: crates
        uses: rust-lang/crates-io-auth-action@v1
      - run: |
          for name in zkcoord-at-exit zkcoord-any-host-name zkcoord-sasl zkcoord-ensemble zkcoord-memory-server zkcoord; do
            (cd / && cargo info "$name@${GITHUB_REF_NAME#v}") || cargo publish --locked --package "$name"
          done
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.crates.outputs.token }}
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes "[What you must know to upgrade]($CHANGELOG)"
        env:
          CHANGELOG: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md
          GH_TOKEN: ${{ github.token }}
