name: Bug report
description: Kcore does something wrong, or its manual does not hold.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >
        For a vulnerability, follow SECURITY.md instead.
        Remove cluster keys, tokens, passwords and login links from all that you paste.
  - type: textarea
    id: steps
    attributes:
      label: What did you do, and what happened?
      description: The commands or clicks, with their output, and what you expected instead.
    validations:
      required: true
  - type: textarea
    id: hosts
    attributes:
      label: Versions and hosts
      description: The output of `sudo kctl version`, the Debian release, the number of hosts, and whether they have Docker or a firewall.
    validations:
      required: true
  - type: textarea
    id: findings
    attributes:
      label: Findings
      description: The output of `sudo kctl status` and `sudo kctl doctor`.
      render: text
  - type: textarea
    id: log
    attributes:
      label: Log
      description: The output of `sudo journalctl -u kcored --since -15min` on the affected host.
      render: text
