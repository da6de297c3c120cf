# promtool test rules alerts.test.yml. A series has one value a minute; `0x9` is ten zeros, and `_` is a missing value.
rule_files: [alerts.yml]
tests:
  - name: a loss is reported for ten minutes, also one before the first scrape, and an old one not after a gap
    interval: 1m
    input_series:
      - series: zkcoord_lock_losses_total{instance="a", kind="mutex", name="report", reason="lease_ended"}
        values: 0x19 1x30
      - series: zkcoord_lock_losses_total{instance="new", kind="once", name="mail", reason="max_hold"}
        values: _x20 1x30
      - series: zkcoord_lock_losses_total{instance="gap", kind="mutex", name="report", reason="lease_ended"}
        values: 3 _x19 3x30
      - series: zkcoord_lock_losses_total{instance="quiet", kind="mutex", name="report", reason="lease_ended"}
        values: 0x50
    alert_rule_test:
      - { alertname: ZkcoordLockLost, eval_time: 19m }
      - alertname: ZkcoordLockLost
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, kind: mutex, name: report, reason: lease_ended }
            exp_annotations: { summary: 'a has lost the mutex "report": lease_ended' }
          - exp_labels: { severity: warning, instance: new, kind: once, name: mail, reason: max_hold }
            exp_annotations: { summary: 'new has lost the once "mail": max_hold' }
      - { alertname: ZkcoordLockLost, eval_time: 31m }

  - name: a holder is stuck only if it stays, others wait, and it is no leader
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/stuck"}', values: 1000x20 2000x5 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/stuck"}', values: 2x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/busy"}', values: 1000+1x25 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/busy"}', values: 500x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/alone"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/alone"}', values: 0x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="election", path="/leader"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="election", path="/leader"}', values: 2x25 }
    alert_rule_test:
      - { alertname: ZkcoordHolderStuck, eval_time: 14m }
      - alertname: ZkcoordHolderStuck
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, kind: mutex, path: /stuck }
            exp_annotations: { summary: "/stuck has had the same holder for 15 minutes; waiters: 2" }
      - { alertname: ZkcoordHolderStuck, eval_time: 21m }

  - name: callers give up on a mutex, which is not a question, a busy mutex, or healthy readers and permits
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/tried"}', values: 1000x20 2000x5 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/tried"}', values: 0x26 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="mutex", path="/tried"}', values: 1x4 2x4 3x4 4x11 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/asked"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/asked"}', values: 0x25 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="mutex", path="/asked"}', values: 1x4 2x4 3x15 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="mutex", path="/busy"}', values: 1000+1x25 }
      - { series: 'zkcoord_object_waiters{kind="mutex", path="/busy"}', values: 0x25 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="mutex", path="/busy"}', values: 1+50x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="rw_lock", path="/readers"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="rw_lock", path="/readers"}', values: 0x25 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="rw_lock", path="/readers"}', values: 1+50x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="semaphore", path="/permits"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="semaphore", path="/permits"}', values: 0x25 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="semaphore", path="/permits"}', values: 1+50x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="election", path="/leader"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="election", path="/leader"}', values: 0x25 }
      - { series: 'zkcoord_object_sequence_numbers_used{kind="election", path="/leader"}', values: 1+50x25 }
    alert_rule_test:
      - { alertname: ZkcoordHolderStuck, eval_time: 14m }
      - alertname: ZkcoordHolderStuck
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, kind: mutex, path: /tried }
            exp_annotations: { summary: /tried has had the same holder for 15 minutes; callers have given up }
      - { alertname: ZkcoordHolderStuck, eval_time: 21m }

  - name: a shard is stuck, and not just handed over by a worker that has held it for long
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="shards", path="/stuck"}', values: 1000x25 }
      - { series: 'zkcoord_object_waiters{kind="shards", path="/stuck"}', values: 1x25 }
      - { series: 'zkcoord_object_holder_timestamp_seconds{kind="shards", path="/deploy"}', values: _x16 1000 stale }
      - { series: 'zkcoord_object_waiters{kind="shards", path="/deploy"}', values: 0x15 1 0x8 }
    alert_rule_test:
      - { alertname: ZkcoordHolderStuck, eval_time: 14m }
      - alertname: ZkcoordHolderStuck
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, kind: shards, path: /stuck }
            exp_annotations: { summary: "/stuck has had the same holder for 15 minutes; waiters: 1" }

  - name: no candidate leads, for longer than a change of the leader takes
    interval: 1m
    input_series:
      - { series: 'zkcoord_election_leader{instance="a", name="billing"}', values: 1x4 0x15 }
      - { series: 'zkcoord_election_leader{instance="b", name="billing"}', values: 0x5 1x3 0x10 }
    alert_rule_test:
      - { alertname: ZkcoordNoLeader, eval_time: 5m }
      - { alertname: ZkcoordNoLeader, eval_time: 9m }
      - alertname: ZkcoordNoLeader
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, name: billing }
            exp_annotations: { summary: The election "billing" has no leader }

  - name: an election has disappeared, and not because the servers have
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_holders{instance="a", kind="election", path="/gone"}', values: 1x4 stale }
      - { series: 'zkcoord_object_holders{instance="a", kind="election", path="/led"}', values: 1x10 }
      - { series: 'zkcoord_object_holders{instance="a", kind="mutex", path="/free"}', values: 1x4 stale }
      - { series: 'zkcoord_up{instance="a"}', values: 1x10 }
      - { series: 'zkcoord_object_holders{instance="cut", kind="election", path="/led"}', values: 1x4 stale }
      - { series: 'zkcoord_up{instance="cut"}', values: 1x4 0x5 }
    alert_rule_test:
      - { alertname: ZkcoordNoLeader, eval_time: 6m }
      - alertname: ZkcoordNoLeader
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, kind: election, path: /gone }
            exp_annotations: { summary: The election "/gone" has no leader }

  - name: a job is overdue, and no other host repeats it soon
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_overdue{kind="once", path="/late"}', values: 0 1x10 }
      - { series: 'zkcoord_object_overdue{kind="once", path="/repeated"}', values: 0 1 1 0x8 }
    alert_rule_test:
      - { alertname: ZkcoordJobOverdue, eval_time: 2m }
      - alertname: ZkcoordJobOverdue
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, kind: once, path: /late }
            exp_annotations: { summary: The job /late is overdue }

  - name: a job is given up, and nobody has paused it
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_given_up{kind="once", path="/broken"}', values: 0 1x5 }
      - { series: 'zkcoord_object_paused{kind="once", path="/broken"}', values: 0x6 }
      - { series: 'zkcoord_object_given_up{kind="once", path="/paused"}', values: 0 1x5 }
      - { series: 'zkcoord_object_paused{kind="once", path="/paused"}', values: 1x6 }
    alert_rule_test:
      - alertname: ZkcoordJobGivenUp
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, kind: once, path: /broken }
            exp_annotations: { summary: All attempts of the job /broken have failed }

  - name: the leader of another service does not hide a missing one
    interval: 1m
    input_series:
      - { series: 'zkcoord_election_leader{job="billing", instance="a"}', values: 0x5 }
      - { series: 'zkcoord_election_leader{job="billing", instance="a", name="main"}', values: 1x5 }
      - { series: 'zkcoord_election_leader{job="mail", instance="b"}', values: 1x5 }
      - { series: 'zkcoord_election_leader{job="mail", instance="c"}', values: 0x5 }
      - { series: 'zkcoord_election_leader{job="mail", instance="b", name="main"}', values: 0x5 }
    alert_rule_test:
      - alertname: ZkcoordNoLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: critical, job: billing }
            exp_annotations: { summary: The election "" has no leader }
          - exp_labels: { severity: critical, job: mail, name: main }
            exp_annotations: { summary: The election "main" has no leader }

  - name: a job fails, even before the first scrape, and no replica of the same service succeeds
    interval: 1m
    input_series:
      - { series: 'zkcoord_job_runs_total{job="billing", instance="a", name="report", result="failed"}', values: 0x69 1+1x30 }
      - { series: 'zkcoord_job_runs_total{job="billing", instance="a", name="report", result="succeeded"}', values: 7x100 }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="b", name="report", result="failed"}', values: 0x69 1x30 }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="c", name="report", result="succeeded"}', values: _x80 1x20 }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="d", name="migrate", result="failed"}', values: _x70 1 stale }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="b", name="old", result="failed"}', values: 3x100 }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="b", name="held", result="failed"}', values: 0x69 1x30 }
      - { series: 'zkcoord_job_runs_total{job="mail", instance="c", name="held", result="paused"}', values: 0x74 1x25 }
    alert_rule_test:
      - { alertname: ZkcoordJobFailing, eval_time: 79m }
      - alertname: ZkcoordJobFailing
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: warning, job: billing, name: report, result: failed }
            exp_annotations: { summary: 'The job "report" of billing has failed, with no success in the last hour' }
          - exp_labels: { severity: warning, job: mail, name: migrate, result: failed }
            exp_annotations: { summary: 'The job "migrate" of mail has failed, with no success in the last hour' }

  - name: sequence numbers run out, also of a lock that is free at the moment
    interval: 1m
    input_series:
      - { series: 'zkcoord_object_sequence_numbers_used{kind="mutex", path="/a"}', values: 1900000000 2040109465 stale }
    alert_rule_test:
      - { alertname: ZkcoordSequenceNumbersRunOut, eval_time: 0m }
      - alertname: ZkcoordSequenceNumbersRunOut
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, kind: mutex, path: /a }
            exp_annotations: { summary: /a has used 95% of its sequence numbers }

  - name: the servers are unreachable for the exporter or a program, but not for one that has closed its client
    interval: 1m
    input_series:
      - { series: 'zkcoord_up{instance="exporter"}', values: 1 0x5 }
      - { series: 'zkcoord_session_state{instance="cut", state="suspended"}', values: 0 1 1 0x3 }
      - { series: 'zkcoord_session_state{instance="cut", state="expired"}', values: 0 0 0 1x3 }
      - { series: 'zkcoord_session_state{instance="ended", state="suspended"}', values: 0x6 }
      - { series: 'zkcoord_session_state{instance="ended", state="closed"}', values: 1x6 }
    alert_rule_test:
      - { alertname: ZkcoordServersUnreachable, eval_time: 2m }
      - alertname: ZkcoordServersUnreachable
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, instance: exporter }
            exp_annotations: { summary: exporter gets no response from ZooKeeper }
          - exp_labels: { severity: critical, instance: cut }
            exp_annotations: { summary: cut gets no response from ZooKeeper }
