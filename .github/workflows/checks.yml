# Runs each step of .ci/run as a job of its own.
name: Checks

on:
  workflow_call:
    inputs:
      full:
        description: Whether to run `.ci/run --full`
        type: boolean
        default: false
      archives:
        description: The ID of an artifact with the archives to test. By default, the tests pack their own
        type: string
        default: ""

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  FULL_TESTS: ${{ inputs.full && '1' || '0' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: list
        run: .ci/run --list | jq --raw-input --null-input --raw-output '"steps=\([inputs])"' >> "$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    # .ci/run installs Debian packages, and skips no test, only as root. Tests mount volumes and create namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: ${{ inputs.full && 150 || 45 }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The tests build the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - if: inputs.archives
        uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          artifact-ids: ${{ inputs.archives }}
          path: .tsbuild/archives
      - if: inputs.archives
        run: echo "TESTED_ARCHIVES=$PWD/.tsbuild/archives" >> "$GITHUB_ENV"
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
