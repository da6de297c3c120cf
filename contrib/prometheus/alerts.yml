# Alert rules for the metrics of zkcoord's clients and of `zkcoord metrics`. docs/metrics.md says what to do about each.
groups:
  - name: zkcoord
    rules:
      # increase() misses a loss before the first scrape of its series, so a new series above 0 counts too.
      - alert: ZkcoordLockLost
        expr: |
          increase(zkcoord_lock_losses_total[10m]) > 0
          or (zkcoord_lock_losses_total > 0 unless last_over_time(zkcoord_lock_losses_total[1d] offset 10m))
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has lost the {{ $labels.kind }} "{{ $labels.name }}": {{ $labels.reason }}'

      # Not by the holder's age, which includes its wait: in a long queue, every holder is old.
      # Callers that time out or try are gone by the next scrape, but each has used a sequence number. That counts only for a mutex,
      # because readers and permits that are granted use numbers too. `zkcoord why` uses one for each question.
      # Shards report a holder only while it keeps a worker waiting, so a handover does not count.
      - alert: ZkcoordHolderStuck
        expr: |
          zkcoord_object_waiters{kind=~"mutex|rw_lock|semaphore|shards"}
          and zkcoord_object_holder_timestamp_seconds == zkcoord_object_holder_timestamp_seconds offset 15m
          and (
            zkcoord_object_waiters > 0
            or zkcoord_object_sequence_numbers_used{kind="mutex"} - zkcoord_object_sequence_numbers_used offset 15m >= 3
          )
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.path }} has had the same holder for 15 minutes;
            {{ if $value }}waiters: {{ $value }}{{ else }}callers have given up{{ end }}

      # Services are judged separately, because their elections may have the same name, or none.
      # The first part needs the metrics of all candidates. The second needs only `zkcoord metrics`, to which an election without
      # candidates is invisible, so it looks for one that was there within a day.
      - alert: ZkcoordNoLeader
        expr: |
          sum by (cluster, namespace, job, name) (zkcoord_election_leader) == 0
          or (
            max_over_time(zkcoord_object_holders{kind="election"}[1d])
            unless zkcoord_object_holders > 0
            and on (job, instance) zkcoord_up == 1
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The election "{{ or $labels.path $labels.name }}" has no leader'

      - alert: ZkcoordJobOverdue
        expr: zkcoord_object_overdue == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.path }} is overdue"

      - alert: ZkcoordJobGivenUp
        expr: zkcoord_object_given_up == 1 unless zkcoord_object_paused == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "All attempts of the job {{ $labels.path }} have failed"

      # As for losses, a new series counts in full: a job may run before its process is first scraped.
      - record: job:zkcoord_job_runs:increase1h
        expr: |
          sum by (cluster, namespace, job, name, result) (
            (max_over_time(zkcoord_job_runs_total[1h]) unless last_over_time(zkcoord_job_runs_total[1d] offset 1h))
            or increase(zkcoord_job_runs_total[1h])
          )

      # Unlike ZkcoordJobOverdue, this needs no exporter, and covers jobs with a key.
      - alert: ZkcoordJobFailing
        expr: |
          job:zkcoord_job_runs:increase1h{result="failed"} > 0
          unless ignoring (result) job:zkcoord_job_runs:increase1h{result=~"succeeded|paused"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The job "{{ $labels.name }}" of {{ $labels.job }} has failed, with no success in the last hour'

      # A lock has no series while it is free.
      - alert: ZkcoordSequenceNumbersRunOut
        expr: max_over_time(zkcoord_object_sequence_numbers_used[1h]) / 2147483647 > 0.9
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.path }} has used {{ $value | humanizePercentage }} of its sequence numbers"

      - alert: ZkcoordServersUnreachable
        expr: |
          zkcoord_up == 0
          or sum without (state) (zkcoord_session_state{state=~"suspended|expired"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} gets no response from ZooKeeper"
