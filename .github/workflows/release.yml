name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/gate.yml
  nightly:
    uses: ./.github/workflows/nightly.yml
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 26, check-latest: true }
      - run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: sudo apt-get update && sudo apt-get install -y rpm
      - run: npm ci
      - run: npm run package
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: packages/skep*
  draft:
    needs: [gate, nightly, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - uses: actions/download-artifact@v5
        with: { pattern: packages-*, path: packages, merge-multiple: true }
      - run: npm ci && npm pack --pack-destination packages
      - run: pipx install --include-deps 'mkdocs-material==9.*'
      - run: npm run manual && tar -czf "packages/skep-${GITHUB_REF_NAME#v}-manual.tar.gz" site
      - run: cd packages && sha256sum skep* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." packages/*
        env:
          GH_TOKEN: ${{ github.token }}
