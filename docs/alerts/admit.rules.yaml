# Prometheus alerting rules. Every node exports cluster-wide state, so rules take
# the maximum across a cluster's nodes: those with the same job and namespace, which may be absent.
# Adjust the thresholds to your SLOs.
# Tested by admit.rules.test.yaml.
groups:
- name: admit
  rules:
  - alert: AdmitNoLeader
    expr: max by (job, namespace) (admit_raft_leader) == 0
    for: 30s
    labels: {severity: page}
    annotations:
      summary: The cluster has no leader and cannot decide requests.
      cure: "Run admitctl cluster status. A majority of voters must be up and able to reach each other."
      runbook: docs/operate/runbook.md#admitnoleader
  - alert: AdmitAllNodesDown
    # The first part works for any job name, even after service discovery drops the targets.
    # The second covers nodes that were never scraped, and outages longer than a day.
    expr: |
      group by (job, namespace) (last_over_time(admit_raft_leader[1d])) unless on (job, namespace) admit_raft_leader
      or max by (job, namespace) (up{job="admit"}) == 0
    for: 1m
    labels: {severity: page}
    annotations:
      summary: "No node of job {{ $labels.job }} can be scraped."
      cure: "Run admitctl cluster status. If it responds, fix the scrape. Otherwise start the nodes."
      runbook: docs/operate/runbook.md#admitallnodesdown
  - alert: AdmitNodeDown
    # The second part finds a voter that is partitioned, behind or missing from service discovery.
    expr: |
      up == 0 and on (job, namespace) admit_raft_leader
      or (max by (job, namespace) (admit_raft_voters - admit_raft_voters_reachable) > 0 unless on (job, namespace) up == 0)
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "{{ if $labels.instance }}Node {{ $labels.instance }} cannot be scraped{{ else }}A voter is unreachable or behind{{ end }}."
      cure: "Run admitctl cluster status, then restart or replace the node that is down."
      runbook: docs/operate/runbook.md#admitnodedown
  - alert: AdmitNoFaultTolerance
    # A single node never has any, so it is excluded.
    expr: max by (job, namespace) (admit_raft_voters_reachable <= floor(admit_raft_voters / 2) + 1 and admit_raft_voters > 1)
    for: 10m
    labels: {severity: page}
    annotations:
      summary: "Only {{ $value }} voters are reachable and caught up. One more failure stops the cluster."
      cure: "Do not restart any healthy node. Run admitctl cluster status, then restore or replace the missing voters."
      runbook: docs/operate/runbook.md#admitnofaulttolerance
  - alert: AdmitNodeNotReady
    # The range also catches a node that flaps. Without a leader no node is ready, and AdmitNoLeader fires.
    expr: min_over_time(admit_ready[1m]) == 0 and admit_ready and on (job, namespace) admit_raft_leader == 1
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "Node {{ $labels.instance }} runs, but is not ready for calls."
      cure: "Request its /readyz for the reason, and read its log."
      runbook: docs/operate/runbook.md#admitnodenotready
  - alert: AdmitFollowerLagging
    # The threshold is five election timeouts, at which a voter stops counting as reachable.
    expr: max by (job, namespace, member) (admit_raft_follower_lag_seconds) > 5
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "Member {{ $labels.member }} is {{ $value | humanizeDuration }} behind the leader."
      cure: "Do not restart another node. Check its admit_raft_write_seconds, and the network to its peer port."
      runbook: docs/operate/runbook.md#admitfollowerlagging
  - alert: AdmitForwardingFails
    # result="lost" is left out, because it also counts callers that hang up.
    expr: |
      sum by (job, namespace, instance) (rate(admit_forwarded_total{result="not_sent"}[2m]))
      / sum by (job, namespace, instance) (rate(admit_forwarded_total[2m])) > 0.1
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "Node {{ $labels.instance }} cannot forward calls to the leader."
      cure: "Take it out of the load balancer. Check that it can connect to the leader's API address in admitctl cluster status."
      runbook: docs/operate/runbook.md#admitforwardingfails
  - alert: AdmitUpgradePending
    expr: max by (job, namespace) (admit_upgrade_pending) == 1
    for: 24h
    labels: {severity: ticket}
    annotations:
      summary: The cluster has run below the feature level of its binaries for a day.
      cure: "Finish the upgrade on every node. If the level is held and you need no rollback, run admitctl cluster upgrade."
      runbook: docs/operate/runbook.md#admitupgradepending
  - alert: AdmitTopLaneGrowing
    expr: |
      max by (job, namespace, pool, lane) (admit_lane_depth and on (job, namespace, instance, pool, lane) admit_lane_rank == 0) > 10
      and max by (job, namespace, pool, lane) (deriv(admit_lane_depth[10m])) > 0
    for: 10m
    labels: {severity: page}
    annotations:
      summary: "The backlog in top lane {{ $labels.lane }} of pool {{ $labels.pool }} is {{ $value }} and growing."
      cure: "Run admitctl shed {{ $labels.pool }} --lane {{ $labels.lane }} for the reason. Add workers, or raise leave_slots or leave_tokens on lower lanes."
      runbook: docs/operate/runbook.md#admittoplanegrowing
  - alert: AdmitTopLaneLate
    expr: max by (job, namespace, pool, lane) (admit_lane_oldest_due_seconds and on (job, namespace, instance, pool, lane) admit_lane_rank == 0) > 60
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "The oldest work in top lane {{ $labels.lane }} of pool {{ $labels.pool }} has waited {{ $value | humanizeDuration }}."
      cure: "Run admitctl health {{ $labels.pool }}. If no limit blocks the work, check that workers are polling."
      runbook: docs/operate/runbook.md#admittoplanelate
  # An example objective: 99% of the top lane's jobs start within 60 s of their due time. le must be one of the
  # histogram's buckets, which Prometheus 3 stores as "60.0".
  - alert: AdmitJobsStartLate
    expr: |
      1 - sum by (job, namespace, pool, lane) (rate(admit_job_start_delay_seconds_bucket{le=~"60|60.0"}[30m]))
      / sum by (job, namespace, pool, lane) (rate(admit_job_start_delay_seconds_bucket{le="+Inf"}[30m])) > 0.01
      and on (job, namespace, pool, lane) admit_lane_rank == 0
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $value | humanizePercentage }} of the jobs in top lane {{ $labels.lane }} of pool {{ $labels.pool }} started over 60 s late."
      cure: "Run admitctl shed {{ $labels.pool }} --lane {{ $labels.lane }} for the limit that holds them. For WORKER_WAIT, add workers."
      runbook: docs/operate/runbook.md#admitjobsstartlate
  - alert: AdmitShedRatio
    expr: |
      sum by (job, namespace, pool, reason) (rate(admit_decisions_total{decision="shed"}[10m]))
      / on (job, namespace, pool) group_left sum by (job, namespace, pool) (rate(admit_decisions_total[10m])) > 0.5
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $value | humanizePercentage }} of requests to pool {{ $labels.pool }} are shed with {{ $labels.reason }}."
      cure: "Run admitctl shed {{ $labels.pool }} --reason {{ $labels.reason }} to list affected tenants. See docs/reference/errors.md for fixes."
      runbook: docs/operate/runbook.md#admitshedratio
  - alert: AdmitNoisyNeighbor
    # The others' requests are refused, and they get under half of their share by weight.
    expr: |
      max by (job, namespace, pool) (
        admit_top_tenant_usage_ratio
        and (1 - admit_top_tenant_usage_ratio) < (1 - admit_top_tenant_weight_ratio) / 2
        and admit_other_tenants_refused_ratio > 0.1
      )
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "One tenant uses far more of pool {{ $labels.pool }} than its weight, while others are refused."
      cure: "Run admitctl shed {{ $labels.pool }} to find the tenant with the largest SHARE. Give it a limit or a lower lane, or set fairness.protect."
      runbook: docs/operate/runbook.md#admitnoisyneighbor
  - alert: AdmitNoisyNeighbor
    # The others' jobs or queued requests get nothing. Raise the threshold for a pool whose jobs take longer than a few minutes.
    expr: max by (job, namespace, pool, lane) (admit_lane_starved_seconds) > 120
    for: 2m
    labels: {severity: ticket, work: queued}
    annotations:
      summary: >-
        A tenant in lane {{ $labels.lane }} of pool {{ $labels.pool }} has got nothing for {{ $value | humanizeDuration }}, while others were served.
        {{- range printf "sort_desc(max by (tenant) (admit_noisy_tenant_usage_ratio{job=%q, namespace=%q, pool=%q}))" $labels.job $labels.namespace $labels.pool | query }}
        Tenant {{ .Labels.tenant }} has {{ .Value | humanizePercentage }} of the usage.{{ end }}
      cure: "Run admitctl shed {{ $labels.pool }} to see who waits. Limit the busy tenants, move their bulk work to a lower lane, or add capacity."
      runbook: docs/operate/runbook.md#admitnoisyneighbor
  - alert: AdmitProviderRefusing
    # The first part compares each lane's 429s with its grants, since a grant may need no release. Keep its range shorter than "for", or one 429 fires it.
    # The second does so for the last two scrapes, because a campaign's earlier grants would delay the first by its whole range.
    # The third covers a Retry-After longer than that range, up to the default max_pause.
    expr: |
      max by (job, namespace, pool) (
        sum by (job, namespace, pool, lane) (rate(admit_permits_ended_total{outcome="throttled"}[2m]))
          > 0.3 * sum by (job, namespace, pool, lane) (rate(admit_decisions_total{decision=~"granted|would_shed"}[2m]))
        or sum by (job, namespace, pool, lane) (irate(admit_permits_ended_total{outcome="throttled"}[2m]))
          > 0.3 * sum by (job, namespace, pool, lane) (irate(admit_decisions_total{decision=~"granted|would_shed"}[2m]))
      )
      or (
        sum by (job, namespace, pool) (rate(admit_permits_ended_total{outcome="throttled"}[16m])) > 0
        and max by (job, namespace, pool) (admit_bucket_paused) == 1
        unless sum by (job, namespace, pool) (irate(admit_permits_ended_total{outcome="done"}[2m])) > 0
      )
    for: 3m
    labels: {severity: page}
    annotations:
      summary: "The provider of pool {{ $labels.pool }} keeps refusing calls with 429."
      cure: "Run admitctl top {{ $labels.pool }} for the lanes. Check the provider's status and your account's limits, and lower the bucket's rate to match."
      runbook: docs/operate/runbook.md#admitproviderrefusing
  - alert: AdmitProviderFailing
    # Any success in the pool clears it, so one tenant's failures do not page. Keep the 2m ranges shorter than "for", or one burst fires it.
    # The first part is work that keeps failing or hanging. It is compared with the grants, since a grant may need no release.
    # The second is jobs that keep dying after such failures, as they do at their deadline without another attempt.
    expr: |
      (
        sum by (job, namespace, pool) (increase(admit_permits_ended_total{outcome=~"failed|dead|expired"}[2m])) >= 5
          > 0.3 * sum by (job, namespace, pool) (increase(admit_decisions_total{decision=~"granted|would_shed"}[2m]))
        or max by (job, namespace, pool) (delta(admit_entries_dead[2m])) > 0
          and sum by (job, namespace, pool) (increase(admit_permits_ended_total{outcome=~"failed|dead|expired"}[15m])) > 0
      )
      unless sum by (job, namespace, pool) (increase(admit_permits_ended_total{outcome="done"}[2m])) > 0
    for: 3m
    labels: {severity: page}
    annotations:
      summary: "Work in pool {{ $labels.pool }} keeps failing, and nothing succeeds."
      cure: "Check the provider's status and the workers' logs. Afterwards, run admitctl dead list {{ $labels.pool }}."
      runbook: docs/operate/runbook.md#admitproviderfailing
  - alert: AdmitProviderPaused
    expr: max by (job, namespace, pool, bucket) (admit_bucket_paused) == 1
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "Bucket {{ $labels.bucket }} of pool {{ $labels.pool }} has been paused for 15 minutes."
      cure: "Check for provider throttling or a manual pause. To resume, run admitctl bucket resume {{ $labels.pool }} {{ $labels.bucket }}."
      runbook: docs/operate/runbook.md#admitproviderpaused
  - alert: AdmitCapDebt
    expr: max by (job, namespace, pool, cap) (admit_cap_debt) > 0
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "Pool {{ $labels.pool }} has {{ $value }} permits above a lowered {{ $labels.cap }} cap, which blocks new grants."
      cure: "Wait for the permits to end, or raise the cap. Run admitctl policy history to see recent changes."
      runbook: docs/operate/runbook.md#admitcapdebt
  - alert: AdmitDeadLetters
    expr: max by (job, namespace, pool) (delta(admit_entries_dead[1h])) > 0
    labels: {severity: ticket}
    annotations:
      summary: "{{ $value }} jobs in pool {{ $labels.pool }} were dead-lettered in the last hour."
      cure: "Inspect them with admitctl dead list {{ $labels.pool }} and retry them with admitctl dead redrive {{ $labels.pool }}."
      runbook: docs/operate/runbook.md#admitdeadletters
  - alert: AdmitOrderStopped
    expr: max by (job, namespace, pool) (admit_entries_dead_stopping) > 0
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "Ordered jobs in pool {{ $labels.pool }} stop at {{ $value }} dead letters."
      cure: "Find them with admitctl dead list {{ $labels.pool }}, then redrive or purge them."
      runbook: docs/operate/runbook.md#admitorderstopped
  - alert: AdmitEventConsumerLags
    expr: max by (job, namespace, pool, consumer) (admit_event_consumer_retention_ratio) > 0.5
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "Consumer {{ $labels.consumer }} of pool {{ $labels.pool }} is behind by {{ $value | humanizePercentage }} of the retention. At 100% it loses events."
      cure: "Run admitctl events consumers {{ $labels.pool }}. Start the consumer, or delete it if it is no longer used."
      runbook: docs/operate/runbook.md#admiteventconsumerlags
  - alert: AdmitHungJob
    expr: max by (job, namespace, pool, fence, worker) (admit_permits_stopping) > 0
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "The job with fence {{ $labels.fence }} in pool {{ $labels.pool }} was asked to stop, but still runs on worker {{ $labels.worker }}."
      cure: "See its key with admitctl health {{ $labels.pool }}. Restart the worker, or run admitctl permit revoke {{ $labels.pool }} --fence {{ $labels.fence }}."
      runbook: docs/operate/runbook.md#admithungjob
  - alert: AdmitNoWorkers
    expr: max by (job, namespace, pool, lane, category) (admit_lane_unpolled_seconds) > 0
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "Jobs {{ with $labels.category }}of category {{ . }} {{ end }}in lane {{ $labels.lane }} of pool {{ $labels.pool }} could start, but no worker has polled for {{ $value | humanizeDuration }}."
      cure: "See the last workers with admitctl workers {{ $labels.pool }}, and start one for these jobs."
      runbook: docs/operate/runbook.md#admitnoworkers
  - alert: AdmitSlowCommits
    expr: histogram_quantile(0.99, sum by (job, namespace, le) (rate(admit_commit_seconds_bucket[5m]))) > 0.25
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "Commit latency (p99) is {{ $value | humanizeDuration }}."
      cure: "Check disk latency in admit_raft_write_seconds, then the network between nodes."
      runbook: docs/operate/runbook.md#admitslowcommits
  - alert: AdmitDiskFull
    expr: admit_data_free_bytes / admit_data_size_bytes < 0.1
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. The node exits if a write fails."
      cure: "Free or add disk space. Do not delete the log or snapshots in the data directory."
      runbook: docs/operate/runbook.md#admitdiskfull
  - alert: AdmitMemoryHigh
    expr: admit_memory_used_ratio > 0.7
    for: 5m
    labels: {severity: page}
    annotations:
      summary: >-
        {{ $labels.instance }} is at {{ $value | humanizePercentage }} of the memory at which calls are refused.
        {{- range printf "admit_memory_largest_tenant_bytes{job=%q, instance=%q}" $labels.job $labels.instance | query }}
        Tenant {{ .Labels.tenant }} holds {{ .Value | humanize1024 }}B.{{ end }}
      cure: "Drain or cancel that tenant's backlog, or give every node more memory."
      runbook: docs/operate/runbook.md#admitmemoryhigh
  - alert: AdmitLedgerTooLarge
    expr: max by (job, namespace) (admit_memory_ledger_forecast_bytes / (admit_memory_budget_bytes > 0)) > 0.5
    for: 1h
    labels: {severity: ticket}
    annotations:
      summary: "At full retention, the usage ledgers will take {{ $value | humanizePercentage }} of the memory budget."
      cure: "Give every node more memory, record fewer keys in usage.by, or export the usage and shorten its retention."
      runbook: docs/operate/runbook.md#admitledgertoolarge
  - alert: AdmitProcessLimit
    expr: rate(admit_process_limit_reached_total[2m]) > 0
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $labels.instance }} keeps reaching its {{ $labels.limit }} limit."
      cure: "Its log has the effect, and the runbook the fix for each limit."
      runbook: docs/operate/runbook.md#admitprocesslimit
  - alert: AdmitLogLinesDropped
    expr: increase(admit_log_lines_dropped_total[15m]) > 0
    labels: {severity: ticket}
    annotations:
      summary: "{{ $labels.instance }} has dropped log lines, which may include audit lines and call records."
      cure: "Check the log collector, or the disk that the log is written to."
      runbook: docs/operate/runbook.md#admitloglinesdropped
  - alert: AdmitClockOffset
    expr: abs(admit_clock_offset_seconds) > 1
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "The clock of {{ $labels.instance }} differs from the leader's by {{ $value | humanizeDuration }}."
      cure: "Check time synchronization (NTP) on both nodes."
      runbook: docs/operate/runbook.md#admitclockoffset
  - alert: AdmitClockSkew
    expr: admit_clock_skew_seconds != 0
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "The clock of {{ $labels.instance }} differs from the cluster's by {{ $value | humanizeDuration }}. It does not lead while another voter can."
      cure: "Fix time synchronization (NTP) on this node. It needs no restart."
      runbook: docs/operate/runbook.md#admitclockskew
  - alert: AdmitCertificateExpires
    expr: admit_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "The certificate of {{ $labels.instance }} for {{ $labels.side }} expires in {{ $value | humanizeDuration }}."
      cure: "Issue a new certificate with admitctl certs issue. The node reloads the files automatically."
      runbook: docs/operate/runbook.md#admitcertificateexpires
  - alert: AdmitCAExpires
    expr: admit_ca_expiry_timestamp_seconds - time() < 60 * 86400
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "A CA that {{ $labels.instance }} trusts for {{ $labels.side }} expires in {{ $value | humanizeDuration }}."
      cure: "Rotate the CA, then remove the old one from the file."
      runbook: docs/operate/runbook.md#admitcaexpires
  - alert: AdmitTokenExpires
    expr: min by (job, namespace) (admit_token_expiry_timestamp_seconds) - time() < 14 * 86400
    for: 10m
    labels: {severity: ticket}
    annotations:
      summary: "A credential in the tokens file expires in {{ $value | humanizeDuration }}."
      cure: "Find it with admitctl token list, replace it, and revoke the old one."
      runbook: docs/operate/runbook.md#admittokenexpires
  - alert: AdmitReloadFailed
    expr: admit_process_reload_failed == 1
    for: 2m
    labels: {severity: page}
    annotations:
      summary: "{{ $labels.instance }} could not reload its {{ $labels.files }}, and still uses the previous version."
      cure: "Fix the file's contents or owner before you restart. Until then, a credential that it revokes still works."
      runbook: docs/operate/runbook.md#admitreloadfailed
  - alert: AdmitClusterChanged
    expr: count by (job, namespace) (count by (job, namespace, cluster_id) (max_over_time(admit_cluster_info[1h]))) > 1
    for: 1m
    labels: {severity: page}
    annotations:
      summary: "The nodes of {{ $labels.job }} have had {{ $value }} cluster IDs in the last hour."
      cure: "Unless you restored or recovered the cluster, a node started without its data. Stop it and check its volume."
      runbook: docs/operate/runbook.md#admitclusterchanged
  - alert: AdmitBackupStale
    expr: admit_backup_age_seconds > 2 * admit_backup_interval_seconds
    for: 15m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $labels.instance }} has saved no backup for more than two intervals."
      cure: "Check the node's log, and the space and permissions of backup_dir."
      runbook: docs/operate/runbook.md#admitbackupstale
  - alert: AdmitSidecarCannotSave
    expr: admit_sidecar_save_failed == 1
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "{{ $labels.instance }} cannot save its permits. If it restarts, running jobs may run twice."
      cure: "Fix the space or permissions of state_dir, and wait for this alert to clear before you restart the sidecar."
      runbook: docs/operate/runbook.md#admitsidecarcannotsave
  - alert: AdmitPoolNearlyFull
    expr: max by (job, namespace, pool, limit) (admit_limit_used{limit=~"tenants|keys"} / admit_limit_capacity) > 0.8
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "Pool {{ $labels.pool }} has used {{ $value | humanizePercentage }} of limits.{{ $labels.limit }}. New ones are refused from 90% in lower lanes, and then in all."
      cure: "Raise that limit, or find the client that invents names."
      runbook: docs/operate/runbook.md#admitpoolnearlyfull
  - alert: AdmitEnvoyUnknownDomain
    expr: sum by (job, namespace) (rate(admit_envoy_unmatched_total{unknown="domain"}[5m])) > 0
    for: 1m
    labels: {severity: page}
    annotations:
      summary: "Envoy sends a domain that no pool serves, so its requests fail or pass without limits."
      cure: "Correct the domain in Envoy, or add a pool with that name or envoy.domain. The leader's log names it."
      runbook: docs/operate/runbook.md#admitenvoyunknowndomain
  - alert: AdmitEnvoyTableFull
    expr: sum by (job, namespace, pool, rule) (rate(admit_envoy_table_full_total[5m])) > 0
    for: 1m
    labels: {severity: page}
    annotations:
      summary: "Envoy rule {{ $labels.rule }} of pool {{ $labels.pool }} has no room for new values. Their requests fail, are denied or are not limited."
      cure: "Raise the pool's limits.keys or limits.tenants, or give every node more memory."
      runbook: docs/operate/runbook.md#admitenvoytablefull
  - alert: AdmitBudgetLow
    expr: max by (job, namespace, pool, bucket) (admit_budgets_passed{percent="80"}) > 0
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "Budget {{ $labels.bucket }} of pool {{ $labels.pool }} is 80% spent for {{ $value }} of its holders."
      cure: "admitctl budgets names them. Raise the budget, or let it run out."
      runbook: docs/operate/runbook.md#admitbudgetlow
  - alert: AdmitBudgetSpent
    expr: max by (job, namespace, pool, bucket) (admit_budgets_passed{percent="100"}) > 0
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "Budget {{ $labels.bucket }} of pool {{ $labels.pool }} is spent for {{ $value }} of its holders."
      cure: "admitctl budgets names them. Raise the budget, or let it run out."
      runbook: docs/operate/runbook.md#admitbudgetspent
  - alert: AdmitCorrectionsLost
    expr: sum by (job, namespace) (increase(admit_corrections_lost_total[1h])) > 0
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "Requests kept their estimated charge, because their refund or actual cost came too late."
      cure: "Raise the pool's limits.ended_permits, or set settle on slow routes."
      runbook: docs/operate/runbook.md#admitcorrectionslost
  - alert: AdmitUnpricedCalls
    expr: sum by (job, namespace, route) (increase(admit_proxy_unpriced_total[1h])) > 0
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "Route {{ $labels.route }} forwarded calls whose cost is in no budget or report."
      cure: "Add them to call_prices or prices."
      runbook: docs/operate/runbook.md#admitunpricedcalls
