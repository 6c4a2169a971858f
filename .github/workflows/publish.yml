name: Publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    # The same container as in ci.yml, because `npm run release` runs .ci/run.
    container:
      image: node:20-bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - name: Check that the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      # Provenance requires that `repository` names the repository of this workflow.
      - run: |
          url="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          npm run release -- --repository "git+$url.git" --bugs "$url/issues" --homepage "$url"
      - name: Measure this release on the runner
        run: npm run --silent bench -- --output json > dist/benchmark-on-runner.json
      - uses: actions/upload-artifact@v7
        with:
          name: archives
          path: |
            dist/*.tgz
            dist/*.cdx.json
            dist/*.tar.gz
            dist/SHA256SUMS
            dist/benchmark-on-runner.json
          if-no-files-found: error
          overwrite: true

  # Independent of `publish`, so that the release can be obtained even if npm's registry refuses it.
  attach:
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: archives
      - run: sha256sum --check SHA256SUMS
      # A new release gets its files at once, because an immutable release accepts none later.
      - name: Create the release, or add the files to one that exists
        run: |
          source="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
          case "$GITHUB_REF_NAME" in *-*) prerelease=true ;; *) prerelease=false ;; esac
          if gh release view "$GITHUB_REF_NAME"; then
            gh release upload "$GITHUB_REF_NAME" --clobber ./*
          else
            gh release create "$GITHUB_REF_NAME" ./* --verify-tag --prerelease="$prerelease" \
              --notes "See the [changelog]($source/CHANGELOG.md), and [how to install]($source/docs/start/install.md) the archive."
          fi

  # A separate job, so that no test or dependency runs with the right to publish.
  publish:
    needs: release
    runs-on: ubuntu-24.04
    environment: npm
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: archives
      - name: Publish each archive whose version the registry lacks
        run: |
          status=0
          for archive in ./*.tgz; do
            id=$(tar -xzOf "$archive" package/package.json | node -p 'm = JSON.parse(fs.readFileSync(0)); m.name + "@" + m.version')
            # A plain install must not get a prerelease.
            case "${id##*@}" in *-*) tag=(--tag next) ;; *) tag=() ;; esac
            if [ -n "$(npm view "$id" version 2>/dev/null)" ]; then
              echo "::notice::$id is on the registry already, and was skipped"
            elif ! npm publish --provenance --access public "$archive" "${tag[@]}"; then
              echo "::error::$id was not published"
              status=1
            fi
          done
          exit "$status"
