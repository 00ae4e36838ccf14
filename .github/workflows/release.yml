name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/in-debian 'tools/setup --cross --packages && make -j4 release'
      - run: packaging/image build/release
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: build/release

  # This is a job of its own, so that the build runs without the right to write.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: build/release
      - run: packaging/draft-release "$GITHUB_REF_NAME" build/release
        env:
          GH_TOKEN: ${{ github.token }}
