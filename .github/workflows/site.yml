name: Site

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read
  pages: write
  id-token: write

concurrency: site

jobs:
  publish:
    runs-on: ubuntu-latest
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: rustup update stable && rustup target add wasm32-unknown-unknown
      - run: cargo install --locked mdbook@0.5.2
      - run: npm ci --prefix reports/page
      - id: pages
        uses: actions/configure-pages@v5
      - run: node reports/page/scripts/site.mjs
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}
          # The runner's preinstalled browser renders the link previews.
          CHROMIUM: /usr/bin/google-chrome
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/site
      - id: deploy
        uses: actions/deploy-pages@v4
