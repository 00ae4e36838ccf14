name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        parts: [all, coverage debian, last-release]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests build earlier releases
      - uses: mamba-org/setup-micromamba@v2 # for the programs that Debian lacks
        with:
          init-shell: none
      - run: .ci/in-debian './test ${{ matrix.parts }}'
