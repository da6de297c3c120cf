name: Bug report
description: Something does not do what the documentation says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: For a vulnerability, do not open an issue. See SECURITY.md.
  - type: dropdown
    id: language
    attributes:
      label: Language
      options: [Rust, C, C++, Python, Node, Command line]
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: zkcoord (version or commit), ZooKeeper, operating system, and the compiler or interpreter
      placeholder: zkcoord 0.4.0, ZooKeeper 3.8.4, Debian 12, Python 3.11
    validations:
      required: true
  - type: input
    id: others
    attributes:
      label: Other libraries on the same path
      description: Curator, kazoo and others that use the same locks or counters, with their versions
  - type: textarea
    id: reproduction
    attributes:
      label: How to reproduce it
      description: A small program, or the steps. `ZooKeeper` of zkcoord.testing starts a server.
    validations:
      required: true
  - type: textarea
    id: observed
    attributes:
      label: What you expected, and what happened instead
      description: Include the whole error message. For a lock, the output of `zkcoord inspect PATH` helps.
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Log
      description: zkcoord's log lines around the problem, and the server's if you have them
      render: text
