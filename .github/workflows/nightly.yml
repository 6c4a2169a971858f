name: Nightly

on:
  schedule:
    - cron: "29 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

# Naming the shell turns on `pipefail`, so that `tee` does not hide a failure.
defaults:
  run:
    shell: bash

# The seeds come from the run's ID: each night has new ones, and a repeated job has the same.
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      full: true

  simulate:
    strategy:
      fail-fast: false
      matrix:
        world: [raft, service, embedded, kubernetes, lives]
    runs-on: ubuntu-24.04
    timeout-minutes: 190
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - timeout-minutes: 180
        run: |
          first=$((GITHUB_RUN_ID % 1000000 * 1000 + 1))
          command=(npm run sim -- --world ${{ matrix.world }} --seeds "$first..$((first + 999))")
          echo "${command[*]}" | tee "$GITHUB_STEP_SUMMARY" simulation.log
          "${command[@]}" 2>&1 | tee --append simulation.log
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: simulation-${{ matrix.world }}
          path: simulation.log
          overwrite: true

  recoveries:
    strategy:
      fail-fast: false
      matrix:
        fault: [cluster restored, operator mistake]
    runs-on: ubuntu-24.04
    timeout-minutes: 130
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - timeout-minutes: 120
        run: |
          first=$((GITHUB_RUN_ID % 1000000 * 1000 + 1))
          command=(npm run sim -- --seeds "$first..$((first + 299))" --fault '${{ matrix.fault }}')
          echo "${command[*]@Q}" | tee "$GITHUB_STEP_SUMMARY" simulation.log
          "${command[@]}" 2>&1 | tee --append simulation.log
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: simulation-${{ matrix.fault }}
          path: simulation.log
          overwrite: true

  fleet:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - timeout-minutes: 110
        run: |
          logged() {
            echo "${*@Q}" | tee --append "$GITHUB_STEP_SUMMARY" fleet.log
            "$@" 2>&1 | tee --append fleet.log
          }
          first=$((GITHUB_RUN_ID % 1000000 * 1000 + 1))
          for scenario in 'blue-green 30' 'scale 30 to 3' 'crash loop among 30' 'failover among 30'; do
            logged npm run sim -- --world embedded --seeds "$first..$((first + 19))" --fault "$scenario"
          done
          logged npm run bench -- fleet --instances 30
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: fleet
          path: fleet.log
          overwrite: true

  soak:
    strategy:
      fail-fast: false
      matrix:
        setup: [machines, this-machine]
    runs-on: ubuntu-24.04
    # The disk faults attach strace, which needs privileges.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 160
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - timeout-minutes: 150
        run: |
          seed=$((GITHUB_RUN_ID % 1000000000))
          command=(npm run jepsen -- --setup ${{ matrix.setup }} --seconds 7200 --seed "$seed" --out jepsen-out)
          echo "${command[*]}" | tee "$GITHUB_STEP_SUMMARY" soak.log
          "${command[@]}" 2>&1 | tee --append soak.log
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: soak-${{ matrix.setup }}
          path: |
            soak.log
            jepsen-out
            !jepsen-out/**/socket
            !jepsen-out/**/life
          overwrite: true
