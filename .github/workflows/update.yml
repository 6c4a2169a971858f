# Dependabot ignores pnpm's files, because the root's `packageManager` must be npm.
name: Update dependencies

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A pull request that a workflow opens starts no other workflow, so the checks run here.
  check:
    runs-on: ubuntu-24.04
    container:
      image: node:20-bookworm
      options: --privileged --init
    timeout-minutes: 300
    outputs:
      changed: ${{ steps.update.outputs.changed }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - id: update
        run: |
          node scripts/update-deps.mjs
          if ! git diff --quiet; then
            git -c user.name='github-actions[bot]' -c user.email='41898282+github-actions[bot]@users.noreply.github.com' \
              commit --all --message 'chore(deps): update to the newest compatible versions'
            echo changed=true >> "$GITHUB_OUTPUT"
          fi
      - if: steps.update.outputs.changed
        run: .ci/run --full && git bundle create update.bundle HEAD~..HEAD
      - if: steps.update.outputs.changed
        uses: actions/upload-artifact@v7
        with:
          name: update
          path: update.bundle
          overwrite: true

  # A separate job, so that no new dependency runs with the right to push.
  propose:
    needs: check
    if: needs.check.outputs.changed
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/download-artifact@v8
        with:
          name: update
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          git fetch update.bundle HEAD
          git push --force origin FETCH_HEAD:refs/heads/update-dependencies
          if [ "$(gh pr list --head update-dependencies --json number --jq length)" = 0 ]; then
            gh pr create --head update-dependencies --title 'Update dependencies' \
              --body 'The workflow update.yml pushes to this branch only after .ci/run --full has passed.'
          fi
