name: nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  # All parts of test:soak together take longer than a job may, so each gets its own.
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      runs: ${{ steps.list.outputs.runs }}
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - id: list
        run: |
          runs=$(bash .ci/release --soak --list | jq -Rnc '[{suite: "release", part: ""}, {suite: "soak", part: inputs}]')
          echo "runs=$runs" >>"$GITHUB_OUTPUT"
  long:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.plan.outputs.runs) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/tmp, /var/cache/skep-lab]
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: npm ci
      - run: npm run test:${{ matrix.suite }} -- ${{ matrix.part }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ matrix.part || matrix.suite }}
          path: ~/.local/state/skep-release
          include-hidden-files: true
  node:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 26, check-latest: true }
      - run: npm ci
      - run: npm test
