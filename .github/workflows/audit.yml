# lockd bundles its dependencies, so the audits of its users do not see them.
name: Audit

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # npm reads only the root's package.json, which pins the bundled packages and the two tools that build them.
      - run: npm install --package-lock-only --ignore-scripts --no-audit
      - run: npm audit
