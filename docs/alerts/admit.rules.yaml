# Prometheus alerting rules. Every node exports cluster-wide state, so rules take
# the maximum across a job's nodes. Adjust the thresholds to your SLOs.
# Tested by admit.rules.test.yaml.
groups:
- name: admit
  rules:
  - alert: AdmitNoLeader
    expr: max by (job) (admit_raft_leader) == 0
    for: 30s
    labels: {severity: page}
    annotations:
      summary: The cluster has no leader and cannot decide requests.
      cure: "Run admitctl cluster status. A majority of voters must be up and able to reach each other."
  - alert: AdmitTopLaneGrowing
    expr: |
      max by (job, pool, lane) (admit_lane_depth and on (job, instance, pool, lane) admit_lane_rank == 0) > 10
      and max by (job, pool, lane) (deriv(admit_lane_depth[10m])) > 0
    for: 10m
    labels: {severity: page}
    annotations:
      summary: "The backlog in top lane {{ $labels.lane }} of pool {{ $labels.pool }} is {{ $value }} and growing."
      cure: "Run admitctl shed {{ $labels.pool }} --lane {{ $labels.lane }} for the reason. Add workers, or raise leave_slots or leave_tokens on lower lanes."
  - alert: AdmitTopLaneLate
    expr: max by (job, pool, lane) (admit_lane_oldest_due_seconds and on (job, instance, pool, lane) admit_lane_rank == 0) > 60
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "The oldest work in top lane {{ $labels.lane }} of pool {{ $labels.pool }} has waited {{ $value | humanizeDuration }}."
      cure: "Run admitctl health {{ $labels.pool }}. If no limit blocks the work, check that workers are polling."
  - alert: AdmitShedRatio
    expr: |
      sum by (job, pool, reason) (rate(admit_decisions_total{decision="shed"}[10m]))
      / on (job, pool) group_left sum by (job, pool) (rate(admit_decisions_total[10m])) > 0.5
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $value | humanizePercentage }} of requests to pool {{ $labels.pool }} are shed with {{ $labels.reason }}."
      cure: "Run admitctl shed {{ $labels.pool }} --reason {{ $labels.reason }} to list affected tenants. See docs/errors.md for fixes."
  - alert: AdmitProviderPaused
    expr: max by (job, pool, bucket) (admit_bucket_paused) == 1
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "Bucket {{ $labels.bucket }} of pool {{ $labels.pool }} has been paused for 15 minutes."
      cure: "Check for provider throttling or a manual pause. To resume, run admitctl bucket resume {{ $labels.pool }} {{ $labels.bucket }}."
  - alert: AdmitCapDebt
    expr: max by (job, pool, cap) (admit_cap_debt) > 0
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "Pool {{ $labels.pool }} has {{ $value }} permits above a lowered {{ $labels.cap }} cap, which blocks new grants."
      cure: "Wait for the permits to end, or raise the cap. Run admitctl policy history to see recent changes."
  - alert: AdmitDeadLetters
    expr: max by (job, pool) (delta(admit_entries_dead[1h])) > 0
    labels: {severity: ticket}
    annotations:
      summary: "{{ $value }} entries in pool {{ $labels.pool }} were dead-lettered in the last hour."
      cure: "Inspect them with admitctl dead list {{ $labels.pool }} and retry them with admitctl dead redrive {{ $labels.pool }}."
  - alert: AdmitSlowCommits
    expr: histogram_quantile(0.99, sum by (job, le) (rate(admit_commit_seconds_bucket[5m]))) > 0.25
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "Commit latency (p99) is {{ $value | humanizeDuration }}."
      cure: "Check disk latency in admit_raft_write_seconds, then the network between nodes."
  - alert: AdmitDiskFull
    expr: admit_data_free_bytes / admit_data_size_bytes < 0.1
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. The node exits if a write fails."
      cure: "Free or add disk space. Do not delete the log or snapshots in the data directory."
  - alert: AdmitClockOffset
    expr: abs(admit_clock_offset_seconds) > 1
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "The clock of {{ $labels.instance }} differs from the leader's by {{ $value | humanizeDuration }}. Due times will shift if it becomes leader."
      cure: "Check time synchronization (NTP) on both nodes."
  - alert: AdmitCertificateExpires
    expr: admit_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "The certificate of {{ $labels.instance }} for {{ $labels.side }} expires in {{ $value | humanizeDuration }}."
      cure: "Issue a new certificate with admitctl certs issue. The node reloads the files automatically."
