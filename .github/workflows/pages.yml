name: pages

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

# An older run must not publish after a newer one.
concurrency: pages

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/in-debian 'tools/setup --docs && make docs && mkdir -p build/release && cp -r build/docs build/release'
      - uses: actions/upload-pages-artifact@v4
        with:
          path: build/release/docs

  # This is a job of its own, so that the build runs without the right to publish.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v4
