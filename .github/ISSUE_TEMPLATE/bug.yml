name: Bug report
description: lockd behaves differently from its manual, or has exited with code 70
body:
  - type: markdown
    attributes:
      value: >-
        This report is public. Remove shared secrets, auth tokens and private keys, and check lock names and metadata
        for personal data. Report a vulnerability privately instead, in the Security tab.
  - type: textarea
    id: behavior
    attributes:
      label: What happened, and what did you expect?
      description: Mention any deploy, crash, network fault or high load at that time.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: >-
        Those of lockd (`node_modules/.bin/lockd --version`), Node.js, the operating system and any framework. During an
        upgrade, name both versions of lockd.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: >-
        Your call of `embed` or `connect`, the number of instances, the platform, and whether the disks survive a
        restart.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How to reproduce it
      description: A small program is best. If the bug is rare, say how often it occurs.
  - type: textarea
    id: logs
    attributes:
      label: Errors and logs
      description: >-
        The whole error with its `code`, and the logs of all instances around that time. If the cluster still runs, add
        the output of `lockd status`, and of `lockd why NAME` for the affected lock or job.
      render: text
