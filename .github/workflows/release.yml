# A tag runs the full tier, builds all packages, tries each on its own kind of machine, and publishes them.
# Nothing is uploaded until all of that has passed. Started by hand, it publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-full:
    # actionlint does not know the form `$/` yet.
    uses: ./.github/workflows/ci.yml # zizmor: ignore[self-repository]

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: rust:1.100-bookworm
    outputs:
      linux: ${{ steps.targets.outputs.linux }}
      native: ${{ steps.targets.outputs.native }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 26
          package-manager-cache: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.ref_type == 'tag'
        name: The tag and the manifests match this release
        run: |
          test "$GITHUB_REF_NAME" = "v$(node --print "require('./package.json').version")"
          python3 packaging/repository.py --check "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - if: github.ref_type == 'tag' && github.event.repository.private
        run: echo "npm accepts provenance only from a public repository" >&2 && exit 1
      - id: targets
        run: |
          node >>"$GITHUB_OUTPUT" <<'END'
          const targets = require('./packaging/targets.json')
          console.log('linux=' + JSON.stringify(targets.filter(({ runner }) => !runner)))
          console.log('native=' + JSON.stringify(targets.filter(({ runner }) => runner)))
          END
      - run: sed 's/^/--package=/' packaging/crates.txt | xargs cargo publish --dry-run --locked
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends default-jdk-headless python3-venv
      - uses: taiki-e/install-action@ba47c86ac325773530516bb756137ac718732518 # v2.86.5
        with:
          tool: cargo-nextest@0.9.114
      - run: make dist
      - run: .ci/suites/packages.sh --built
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages-linux
          path: dist
          overwrite: true

  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.build.outputs.linux) }}
    name: try (${{ matrix.name }})
    runs-on: ${{ contains(matrix.name, 'arm64') && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 30
    env:
      TARGET: ${{ matrix.name }}
      SYSTEM: ${{ endsWith(matrix.name, 'musl') && 'alpine' || 'bookworm' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: packages-linux
          path: dist
      - run: .ci/setup.sh zookeeper
      - run: cargo build --locked --package zkcoord-testkit
      # Rust's images have a C compiler. The certificates of the server are below /tmp.
      - run: |
          for pair in python=python:3.11 node=node:26 c=rust:1.100; do
            target/debug/zkcoord-testkit run --tls -- docker run --rm --network host --volume /tmp:/tmp --volume "$PWD:/zkcoord:ro" \
              --env ZKCOORD_TLS_HOSTS --env ZKCOORD_TLS_CA --env ZKCOORD_TLS_CERT --env ZKCOORD_TLS_KEY \
              "${pair#*=}-$SYSTEM" /zkcoord/tests/distribution/packages/try.sh "${pair%=*}" "$TARGET"
          done
      # Python's images have no free-threaded build, so that wheel runs on the runner itself.
      - if: matrix.free_threaded
        uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: ${{ matrix.free_threaded }}
      - if: matrix.free_threaded
        run: target/debug/zkcoord-testkit run --tls -- tests/distribution/packages/try.sh python "$TARGET"

  # macOS and Windows build their own wheel and addon, and take a lock with each.
  native:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.build.outputs.native) }}
    name: native (${{ matrix.name }})
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    defaults:
      run:
        shell: bash
    env:
      PLATFORM: ${{ matrix.name }}
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: packages-linux
          path: dist
      - run: python3 -m pip install "$(grep '^maturin==' .ci/tools/requirements.txt)"
      - run: packaging/native.sh "$PLATFORM"
      # For its in-memory server.
      - run: python3 -m pip install --no-index --only-binary zkcoord --find-links dist zkcoord
      - run: |
          for language in python node; do
            python3 tests/distribution/packages/with_server.py sh tests/distribution/packages/try.sh $language "$PLATFORM"
          done
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages-${{ matrix.name }}
          path: |
            dist/*-${{ matrix.wheel }}.whl
            dist/zkcoord-${{ matrix.name }}-*.tgz
          overwrite: true

  collect:
    needs: [try, native]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: packages-*
          merge-multiple: true
          path: dist
      - run: python3 packaging/complete.py
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist
          overwrite: true

  # Each step skips what is published already, so "Re-run failed jobs" completes a release with the same files.
  publish:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [test-full, collect]
    runs-on: ubuntu-latest
    # publish.sh waits up to 240 minutes for npm's scans.
    timeout-minutes: 270
    environment: release
    permissions:
      attestations: write
      contents: write
      id-token: write
    env:
      NPM_CONFIG_PROVENANCE: "true"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          # Its npm has trusted publishing.
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-checksums: dist/SHA256SUMS
      # These two steps show that crates.io and npm accept this workflow, before users can see a new version. Nobody gets an addon
      # until the package names it.
      - id: crates
        uses: rust-lang/crates-io-auth-action@c6f97d42243bad5fab37ca0427f495c86d5b1a18 # v1.0.5
      - run: packaging/publish.sh addons
      - run: mkdir -p .build/pypi && cp dist/*.whl dist/zkcoord-*.tar.gz .build/pypi
      - uses: pypa/gh-action-pypi-publish@dc37677b2e1c63e2034f94d8a5b11f265b73ba33 # v1.14.2
        with:
          packages-dir: .build/pypi
          skip-existing: true
      # The crates go before the wait for npm, which their short-lived token might not outlast.
      - run: packaging/publish.sh crates
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.crates.outputs.token }}
      - run: packaging/publish.sh npm
      # An upload that broke off can leave a draft.
      - run: |
          case $(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft) in
          false) exit ;;
          true) gh release delete "$GITHUB_REF_NAME" --yes ;;
          esac
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes "[Changes, and how to upgrade]($CHANGELOG)"
        env:
          CHANGELOG: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md
          GH_TOKEN: ${{ github.token }}
