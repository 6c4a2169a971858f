name: Publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # Runs no test and no install script, and restores no cache, so only locked packages can affect the archives.
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    outputs:
      # Any job could upload other files under the artifact's name, but not under its ID.
      archives: ${{ steps.upload.outputs.artifact-id }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - name: Check that the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - name: Check that the changelog describes the version
        run: grep --fixed-strings "## [${GITHUB_REF_NAME#v}]" CHANGELOG.md
      # Provenance requires that `repository` names the repository of this workflow.
      - run: |
          url="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          npm run pack -- --repository "git+$url.git" --bugs "$url/issues" --homepage "$url"
      - id: upload
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: archives
          path: |
            dist/*.tgz
            dist/*.cdx.json
            dist/*.tar.gz
            dist/SHA256SUMS
          if-no-files-found: error
          overwrite: true

  checks:
    needs: pack
    uses: ./.github/workflows/checks.yml
    with:
      full: true
      archives: ${{ needs.pack.outputs.archives }}

  # No job waits for this one, because a shared runner can spoil a measurement.
  benchmark:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm run --silent bench -- --output json > benchmark-on-runner.json
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: benchmark
          path: benchmark-on-runner.json
          overwrite: true

  # Independent of `publish`, so that the release can be obtained even if npm's registry refuses it.
  attach:
    needs: [pack, checks]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          artifact-ids: ${{ needs.pack.outputs.archives }}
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
    needs: [pack, checks]
    runs-on: ubuntu-24.04
    environment: npm
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          artifact-ids: ${{ needs.pack.outputs.archives }}
      - name: Publish each archive whose version the registry lacks
        run: |
          status=0
          for archive in ./*.tgz; do
            id=$(tar -xzOf "$archive" package/package.json | node -p 'm = JSON.parse(fs.readFileSync(0)); m.name + "@" + m.version')
            # A plain install gets `latest`. That must be the newest prerelease until a stable version exists.
            latest=$(npm view "${id%@*}" dist-tags.latest 2>/dev/null || true)
            tag=latest
            if [[ ${id##*@} == *-* && -n $latest && $latest != *-* ]]; then tag=next; fi
            if [ -n "$(npm view "$id" version 2>/dev/null)" ]; then
              echo "::notice::$id is on the registry already, and was skipped"
            elif ! npm publish --provenance --access public "$archive" --tag "$tag"; then
              echo "::error::$id was not published"
              status=1
            fi
          done
          exit "$status"
