name: Prepare
description: Gives a Debian container the tools that .ci/run and the fault injection expect
runs:
  using: composite
  steps:
    # The seeds come from the commit, and git refuses a checkout that belongs to another user.
    - run: chown -R root:root "$GITHUB_WORKSPACE"
      shell: bash
    - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends iproute2 strace systemd
      shell: bash
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
