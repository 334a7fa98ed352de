# promtool test rules docs/alerts/admit.rules.test.yaml
rule_files: [admit.rules.yaml]
evaluation_interval: 1m
tests:
- name: a healthy cluster fires no alerts
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '1x120'}
  - {series: 'admit_raft_leader{job="admit", instance="b"}', values: '0x120'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="email", lane="top"}', values: '0x120'}
  - {series: 'admit_lane_depth{job="admit", instance="a", pool="email", lane="top"}', values: '20x120'}
  - {series: 'admit_lane_oldest_due_seconds{job="admit", instance="a", pool="email", lane="top"}', values: '5x120'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="email", lane="low"}', values: '1x120'}
  - {series: 'admit_lane_depth{job="admit", instance="a", pool="email", lane="low"}', values: '0+100x120'}
  - {series: 'admit_lane_oldest_due_seconds{job="admit", instance="a", pool="email", lane="low"}', values: '0+60x120'}
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="email", lane="low", decision="granted", reason=""}', values: '0+60x120'}
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="email", lane="low", decision="shed", reason="POOL_CAP"}', values: '0+40x120'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="email", bucket="provider"}', values: '1x10 0x110'}
  - {series: 'admit_cap_debt{job="admit", instance="a", pool="email", cap="tenant"}', values: '3x10 0x110'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="email"}', values: '7x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="0.01"}', values: '0+100x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="1"}', values: '0+100x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="+Inf"}', values: '0+100x120'}
  - {series: 'admit_data_free_bytes{job="admit", instance="a"}', values: '50x120'}
  - {series: 'admit_data_size_bytes{job="admit", instance="a"}', values: '100x120'}
  - {series: 'admit_clock_offset_seconds{job="admit", instance="a"}', values: '0.02x120'}
  - {series: 'admit_clock_skew_seconds{job="admit", instance="a"}', values: '0x120'}
  - {series: 'admit_certificate_expiry_timestamp_seconds{job="admit", instance="a", side="callers"}', values: '2592000x120'}
  - {series: 'admit_ca_expiry_timestamp_seconds{job="admit", instance="a", side="members"}', values: '31536000x120'}
  - {series: 'admit_token_expiry_timestamp_seconds{job="admit", instance="a"}', values: '2592000x120'}
  - {series: 'admit_cluster_info{job="admit", instance="a", cluster_id="one"}', values: '1x120'}
  - {series: 'admit_cluster_info{job="admit", instance="b", cluster_id="one"}', values: '1x120'}
  - {series: 'admit_memory_used_ratio{job="admit", instance="a"}', values: '0.5x120'}
  - {series: 'admit_memory_ledger_forecast_bytes{job="admit", instance="a"}', values: '40x120'}
  - {series: 'admit_memory_budget_bytes{job="admit", instance="a"}', values: '100x120'}
  - {series: 'admit_memory_ledger_forecast_bytes{job="admit", instance="b"}', values: '40x120'}
  - {series: 'admit_memory_budget_bytes{job="admit", instance="b"}', values: '0x120'}
  - {series: 'admit_backup_age_seconds{job="admit", instance="a"}', values: '3600x120'}
  - {series: 'admit_backup_interval_seconds{job="admit", instance="a"}', values: '3600x120'}
  alert_rule_test:
  - {eval_time: 100m, alertname: AdmitNoLeader}
  - {eval_time: 100m, alertname: AdmitTopLaneGrowing}
  - {eval_time: 100m, alertname: AdmitTopLaneLate}
  - {eval_time: 100m, alertname: AdmitShedRatio}
  - {eval_time: 100m, alertname: AdmitProviderPaused}
  - {eval_time: 100m, alertname: AdmitCapDebt}
  - {eval_time: 100m, alertname: AdmitDeadLetters}
  - {eval_time: 100m, alertname: AdmitOrderStopped}
  - {eval_time: 100m, alertname: AdmitHungJob}
  - {eval_time: 100m, alertname: AdmitNoWorkers}
  - {eval_time: 100m, alertname: AdmitSlowCommits}
  - {eval_time: 100m, alertname: AdmitDiskFull}
  - {eval_time: 100m, alertname: AdmitMemoryHigh}
  - {eval_time: 100m, alertname: AdmitLedgerTooLarge}
  - {eval_time: 100m, alertname: AdmitClockOffset}
  - {eval_time: 100m, alertname: AdmitClockSkew}
  - {eval_time: 100m, alertname: AdmitCertificateExpires}
  - {eval_time: 100m, alertname: AdmitCAExpires}
  - {eval_time: 100m, alertname: AdmitTokenExpires}
  - {eval_time: 100m, alertname: AdmitClusterChanged}
  - {eval_time: 100m, alertname: AdmitBackupStale}
- name: an unhealthy cluster fires every alert
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '0x120'}
  - {series: 'admit_raft_leader{job="admit", instance="b"}', values: '0x120'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="email", lane="top"}', values: '0x120'}
  - {series: 'admit_lane_depth{job="admit", instance="a", pool="email", lane="top"}', values: '0+5x120'}
  - {series: 'admit_lane_oldest_due_seconds{job="admit", instance="a", pool="email", lane="top"}', values: '0+3x120'}
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="email", lane="low", decision="granted", reason=""}', values: '0+40x120'}
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="email", lane="low", decision="shed", reason="POOL_CAP"}', values: '0+60x120'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="email", bucket="provider"}', values: '1x120'}
  - {series: 'admit_cap_debt{job="admit", instance="a", pool="email", cap="tenant"}', values: '3x120'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="email"}', values: '7x90 9x30'}
  - {series: 'admit_entries_dead_stopping{job="admit", instance="a", pool="email"}', values: '1x120'}
  - {series: 'admit_permits_stopping{job="admit", instance="a", pool="email", fence="7", worker="w"}', values: '1x120'}
  - {series: 'admit_lane_unpolled_seconds{job="admit", instance="a", pool="email", lane="low"}', values: '15+60x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="0.01"}', values: '0+90x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="1"}', values: '0+100x120'}
  - {series: 'admit_commit_seconds_bucket{job="admit", instance="a", le="+Inf"}', values: '0+100x120'}
  - {series: 'admit_memory_used_ratio{job="admit", instance="a"}', values: '0.75x120'}
  - {series: 'admit_memory_ledger_forecast_bytes{job="admit", instance="a"}', values: '60x120'}
  - {series: 'admit_memory_budget_bytes{job="admit", instance="a"}', values: '100x120'}
  - {series: 'admit_data_free_bytes{job="admit", instance="a"}', values: '5x120'}
  - {series: 'admit_data_size_bytes{job="admit", instance="a"}', values: '100x120'}
  - {series: 'admit_clock_offset_seconds{job="admit", instance="a"}', values: '-2x120'}
  - {series: 'admit_clock_skew_seconds{job="admit", instance="a"}', values: '-60x120'}
  - {series: 'admit_certificate_expiry_timestamp_seconds{job="admit", instance="a", side="callers"}', values: '86400x120'}
  - {series: 'admit_ca_expiry_timestamp_seconds{job="admit", instance="a", side="members"}', values: '2592000x120'}
  - {series: 'admit_token_expiry_timestamp_seconds{job="admit", instance="a"}', values: '86400x120'}
  - {series: 'admit_cluster_info{job="admit", instance="a", cluster_id="one"}', values: '1x60'}
  - {series: 'admit_cluster_info{job="admit", instance="a", cluster_id="two"}', values: '_x70 1x50'}
  - {series: 'admit_backup_age_seconds{job="admit", instance="a"}', values: '3600+60x120'}
  - {series: 'admit_backup_interval_seconds{job="admit", instance="a"}', values: '3600x120'}
  # An alert fires only after its "for" duration.
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="AdmitProviderPaused", alertstate="firing"})', eval_time: 14m}
  - {expr: 'count(ALERTS{alertname="AdmitProviderPaused", alertstate="firing"})', eval_time: 16m, exp_samples: [{value: 1}]}
  - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
    eval_time: 100m
    exp_samples:
    - {labels: '{alertname="AdmitNoLeader"}', value: 1}
    - {labels: '{alertname="AdmitTopLaneGrowing"}', value: 1}
    - {labels: '{alertname="AdmitTopLaneLate"}', value: 1}
    - {labels: '{alertname="AdmitShedRatio"}', value: 1}
    - {labels: '{alertname="AdmitProviderPaused"}', value: 1}
    - {labels: '{alertname="AdmitCapDebt"}', value: 1}
    - {labels: '{alertname="AdmitDeadLetters"}', value: 1}
    - {labels: '{alertname="AdmitOrderStopped"}', value: 1}
    - {labels: '{alertname="AdmitHungJob"}', value: 1}
    - {labels: '{alertname="AdmitNoWorkers"}', value: 1}
    - {labels: '{alertname="AdmitSlowCommits"}', value: 1}
    - {labels: '{alertname="AdmitDiskFull"}', value: 1}
    - {labels: '{alertname="AdmitMemoryHigh"}', value: 1}
    - {labels: '{alertname="AdmitLedgerTooLarge"}', value: 1}
    - {labels: '{alertname="AdmitClockOffset"}', value: 1}
    - {labels: '{alertname="AdmitClockSkew"}', value: 1}
    - {labels: '{alertname="AdmitCertificateExpires"}', value: 1}
    - {labels: '{alertname="AdmitCAExpires"}', value: 1}
    - {labels: '{alertname="AdmitTokenExpires"}', value: 1}
    - {labels: '{alertname="AdmitClusterChanged"}', value: 1}
    - {labels: '{alertname="AdmitBackupStale"}', value: 1}
- name: a sidecar that cannot save alerts until it can, unless the failure is brief
  interval: 1m
  input_series:
  - {series: 'admit_sidecar_save_failed{job="sidecars", instance="full"}', values: '0x4 1x4 0x5'}
  - {series: 'admit_sidecar_save_failed{job="sidecars", instance="brief"}', values: '0x5 1 0x8'}
  promql_expr_test:
  - expr: 'count by (instance) (ALERTS{alertname="AdmitSidecarCannotSave", alertstate="firing"})'
    eval_time: 6m
    exp_samples: [{labels: '{instance="full"}', value: 1}]
  - expr: 'ALERTS{alertname="AdmitSidecarCannotSave"}'
    eval_time: 10m
- name: a busy tenant is noisy only if it exceeds its weight and others keep being refused
  interval: 1m
  input_series:
  - {series: 'admit_top_tenant_usage_ratio{job="admit", instance="a", pool="noisy"}', values: '0.95x30'}
  - {series: 'admit_top_tenant_weight_ratio{job="admit", instance="a", pool="noisy"}', values: '0.5x30'}
  - {series: 'admit_other_tenants_refused_ratio{job="admit", instance="a", pool="noisy"}', values: '0.9x30'}
  - {series: 'admit_top_tenant_usage_ratio{job="admit", instance="a", pool="heavy-by-weight"}', values: '0.9x30'}
  - {series: 'admit_top_tenant_weight_ratio{job="admit", instance="a", pool="heavy-by-weight"}', values: '0.9x30'}
  - {series: 'admit_other_tenants_refused_ratio{job="admit", instance="a", pool="heavy-by-weight"}', values: '0.9x30'}
  - {series: 'admit_top_tenant_usage_ratio{job="admit", instance="a", pool="spare-capacity"}', values: '0.95x30'}
  - {series: 'admit_top_tenant_weight_ratio{job="admit", instance="a", pool="spare-capacity"}', values: '0.5x30'}
  - {series: 'admit_other_tenants_refused_ratio{job="admit", instance="a", pool="spare-capacity"}', values: '0x30'}
  - {series: 'admit_top_tenant_usage_ratio{job="admit", instance="a", pool="alone"}', values: '1x30'}
  - {series: 'admit_top_tenant_weight_ratio{job="admit", instance="a", pool="alone"}', values: '1x30'}
  - {series: 'admit_other_tenants_refused_ratio{job="admit", instance="a", pool="alone"}', values: '0x30'}
  - {series: 'admit_top_tenant_usage_ratio{job="admit", instance="a", pool="burst"}', values: '0.95x30'}
  - {series: 'admit_top_tenant_weight_ratio{job="admit", instance="a", pool="burst"}', values: '0.5x30'}
  - {series: 'admit_other_tenants_refused_ratio{job="admit", instance="a", pool="burst"}', values: '0x24 0.9x5'}
  alert_rule_test:
  - eval_time: 30m
    alertname: AdmitNoisyNeighbor
    exp_alerts:
    - exp_labels: {job: admit, pool: noisy, severity: ticket}
      exp_annotations:
        summary: "One tenant uses far more of pool noisy than its weight, while others are refused."
        cure: "Run admitctl shed noisy to find the tenant with the largest SHARE. Give it a limit or a lower lane, or set fairness.protect."
        runbook: docs/operate/runbook.md#admitnoisyneighbor
- name: a starved lane raises an alert within five minutes, which names the tenants that are served
  interval: 1m
  input_series:
  - {series: 'admit_lane_starved_seconds{job="admit", instance="a", pool="feeds", lane="free"}', values: '0+60x10'}
  - {series: 'admit_lane_starved_seconds{job="admit", instance="b", pool="feeds", lane="free"}', values: '0x10'}
  - {series: 'admit_lane_starved_seconds{job="admit", instance="a", pool="feeds", lane="pro"}', values: '0x10'}
  - {series: 'admit_noisy_tenant_usage_ratio{job="admit", instance="a", pool="feeds", tenant="acme"}', values: '_ _ 0.4x8'}
  - {series: 'admit_noisy_tenant_usage_ratio{job="admit", instance="a", pool="feeds", tenant="globex"}', values: '_ _ 0.6x8'}
  - {series: 'admit_lane_starved_seconds{job="admit", instance="a", pool="burst", lane="free"}', values: '0 0 0 60 120 180 0x4'}
  - {series: 'admit_noisy_tenant_usage_ratio{job="admit", instance="a", pool="burst", tenant="initech"}', values: '_ _ _ _ 1 1'}
  alert_rule_test:
  - {eval_time: 4m, alertname: AdmitNoisyNeighbor, exp_alerts: []}
  - eval_time: 5m
    alertname: AdmitNoisyNeighbor
    exp_alerts:
    - exp_labels: {job: admit, pool: feeds, lane: free, severity: ticket, work: queued}
      exp_annotations:
        summary: "A tenant in lane free of pool feeds has got nothing for 5m 0s, while others were served. Tenant globex has 60% of the usage. Tenant acme has 40% of the usage."
        cure: "Run admitctl shed feeds to see who waits. Limit the busy tenants, move their bulk work to a lower lane, or add capacity."
        runbook: docs/operate/runbook.md#admitnoisyneighbor
- name: a short restart, a single node and other jobs fire no alerts
  interval: 1m
  input_series:
  - {series: 'up{job="admit", instance="a"}', values: '1x30'}
  - {series: 'up{job="admit", instance="b"}', values: '1x10 0 0 1x18'}
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '1x30'}
  - {series: 'admit_raft_voters{job="admit", instance="a"}', values: '3x30'}
  - {series: 'admit_raft_voters_reachable{job="admit", instance="a"}', values: '3x10 2 2 3x18'}
  - {series: 'admit_raft_leader{job="single", instance="s"}', values: '1x30'}
  - {series: 'admit_raft_voters{job="single", instance="s"}', values: '1x30'}
  - {series: 'admit_raft_voters_reachable{job="single", instance="s"}', values: '1x30'}
  - {series: 'up{job="other", instance="x"}', values: '0x30'}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}
- name: one of three nodes is down
  interval: 1m
  input_series:
  - {series: 'up{job="prod", instance="b"}', values: '0x30'}
  - {series: 'admit_raft_leader{job="prod", instance="a"}', values: '1x30'}
  - {series: 'admit_raft_voters{job="prod", instance="a"}', values: '3x30'}
  - {series: 'admit_raft_voters_reachable{job="prod", instance="a"}', values: '2x30'}
  promql_expr_test:
  - expr: &firing 'count by (alertname, job, instance) (ALERTS{alertstate="firing"})'
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="AdmitNodeDown", job="prod", instance="b"}', value: 1}
    - {labels: '{alertname="AdmitNoFaultTolerance", job="prod"}', value: 1}
- name: one of five voters is unreachable, then two
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '1x40'}
  - {series: 'admit_raft_voters{job="admit", instance="a"}', values: '5x40'}
  - {series: 'admit_raft_voters_reachable{job="admit", instance="a"}', values: '4x20 3x20'}
  promql_expr_test:
  - expr: *firing
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="AdmitNodeDown", job="admit"}', value: 1}
  - expr: *firing
    eval_time: 40m
    exp_samples:
    - {labels: '{alertname="AdmitNodeDown", job="admit"}', value: 1}
    - {labels: '{alertname="AdmitNoFaultTolerance", job="admit"}', value: 1}
- name: one follower cannot forward, and another lags and flaps
  interval: 30s
  input_series:
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '1x20'}
  - {series: 'admit_ready{job="admit", instance="b"}', values: '0x20'}
  - {series: 'admit_forwarded_total{job="admit", instance="b", result="not_sent"}', values: '0+100x20'}
  - {series: 'admit_ready{job="admit", instance="c"}', values: '0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0'}
  - {series: 'admit_raft_follower_lag_seconds{job="admit", instance="a", member="c"}', values: '0+10x20'}
  promql_expr_test:
  - expr: *firing
    eval_time: 8m
    exp_samples:
    - {labels: '{alertname="AdmitNodeNotReady", job="admit", instance="b"}', value: 1}
    - {labels: '{alertname="AdmitNodeNotReady", job="admit", instance="c"}', value: 1}
    - {labels: '{alertname="AdmitForwardingFails", job="admit", instance="b"}', value: 1}
    - {labels: '{alertname="AdmitFollowerLagging", job="admit"}', value: 1}
- name: a follower takes three minutes to restart, and callers hang up
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="admit", instance="a"}', values: '1x20'}
  - {series: 'admit_ready{job="admit", instance="b"}', values: '1 0 0 0 1x16'}
  - {series: 'admit_raft_follower_lag_seconds{job="admit", instance="a", member="b"}', values: '0 60 120 180 0x16'}
  - {series: 'admit_forwarded_total{job="admit", instance="c", result="not_sent"}', values: '0 500x19'}
  - {series: 'admit_forwarded_total{job="admit", instance="c", result="lost"}', values: '0+100x20'}
  promql_expr_test:
  - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m}
- name: three of four voters tolerate no failure
  interval: 1m
  input_series:
  - {series: 'admit_raft_voters{job="admit", instance="a"}', values: '4x20'}
  - {series: 'admit_raft_voters_reachable{job="admit", instance="a"}', values: '3x20'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="AdmitNoFaultTolerance", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
- name: all nodes are down, dropped from service discovery, or were never up
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="down", instance="a"}', values: '1 1 stale'}
  - {series: 'up{job="down", instance="a"}', values: '1 1 0x30'}
  - {series: 'admit_raft_leader{job="dropped", instance="a"}', values: '1 1 stale'}
  - {series: 'up{job="dropped", instance="a"}', values: '1 1 stale'}
  - {series: 'up{job="admit", instance="a"}', values: '0x30'}
  promql_expr_test:
  - expr: *firing
    eval_time: 25m
    exp_samples:
    - {labels: '{alertname="AdmitAllNodesDown", job="down"}', value: 1}
    - {labels: '{alertname="AdmitAllNodesDown", job="dropped"}', value: 1}
    - {labels: '{alertname="AdmitAllNodesDown", job="admit"}', value: 1}
- name: an upgrade is pending for over a day, then completed
  interval: 5m
  input_series:
  - {series: 'admit_upgrade_pending{job="admit", instance="a"}', values: '1x300 0x12'}
  promql_expr_test:
  - {expr: *firing, eval_time: 23h}
  - {expr: *firing, eval_time: 25h, exp_samples: [{labels: '{alertname="AdmitUpgradePending", job="admit"}', value: 1}]}
  - {expr: *firing, eval_time: 26h}
- name: the alert on memory names the largest tenant
  interval: 1m
  input_series:
  - {series: 'admit_memory_used_ratio{job="admit", instance="a"}', values: '0.75x10'}
  - {series: 'admit_memory_largest_tenant_bytes{job="admit", instance="a", tenant="acme"}', values: '134217728x10'}
  alert_rule_test:
  - eval_time: 10m
    alertname: AdmitMemoryHigh
    exp_alerts:
    - exp_labels: {job: admit, instance: a, severity: page}
      exp_annotations:
        summary: a is at 75% of the memory at which calls are refused. Tenant acme holds 128MiB.
        cure: Drain or cancel that tenant's backlog, or give every node more memory.
        runbook: docs/operate/runbook.md#admitmemoryhigh
- name: a pool's tenants approach their limit, while its ended permits are at theirs as usual
  interval: 1m
  input_series:
  - {series: 'admit_limit_used{job="admit", instance="a", pool="edge", limit="tenants"}', values: '70x10 85x10'}
  - {series: 'admit_limit_capacity{job="admit", instance="a", pool="edge", limit="tenants"}', values: '100x21'}
  - {series: 'admit_limit_used{job="admit", instance="a", pool="edge", limit="ended_permits"}', values: '100x21'}
  - {series: 'admit_limit_capacity{job="admit", instance="a", pool="edge", limit="ended_permits"}', values: '100x21'}
  promql_expr_test:
  - {expr: &full 'count by (limit) (ALERTS{alertname="AdmitPoolNearlyFull", alertstate="firing"})', eval_time: 10m}
  - {expr: *full, eval_time: 20m, exp_samples: [{labels: '{limit="tenants"}', value: 1}]}
- name: Envoy sends an unknown domain for ten minutes, and unmatched descriptors all the time
  interval: 1m
  input_series:
  - {series: 'admit_envoy_unmatched_total{job="admit", instance="a", unknown="domain"}', values: '0+60x10 600x20'}
  - {series: 'admit_envoy_unmatched_total{job="admit", instance="a", unknown="descriptor"}', values: '0+60x30'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="AdmitEnvoyUnknownDomain", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - {expr: 'count(ALERTS{alertname="AdmitEnvoyUnknownDomain"})', eval_time: 25m}
- name: an Envoy rule's table is full for ten minutes
  interval: 1m
  input_series:
  - {series: 'admit_envoy_table_full_total{job="admit", instance="a", pool="edge", rule="address"}', values: '0+60x10 600x20'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="AdmitEnvoyTableFull", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - {expr: 'count(ALERTS{alertname="AdmitEnvoyTableFull"})', eval_time: 25m}
- name: a budget is nearly spent, then spent, then reset
  interval: 1m
  input_series:
  - {series: 'admit_budgets_passed{job="admit", instance="a", pool="llm", bucket="budget", percent="80"}', values: '1x20 stale'}
  - {series: 'admit_budgets_passed{job="admit", instance="a", pool="llm", bucket="budget", percent="100"}', values: '_x10 1x10 stale'}
  promql_expr_test:
  - {expr: &budgets 'count(ALERTS{alertname=~"AdmitBudget.*", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - {expr: *budgets, eval_time: 15m, exp_samples: [{value: 2}]}
  - {expr: *budgets, eval_time: 25m}
- name: one limit is reached for ten minutes, another in a burst, and log lines are dropped once
  interval: 1m
  input_series:
  - {series: 'admit_process_limit_reached_total{job="admit", instance="a", limit="connections"}', values: '0+60x10 600x20'}
  - {series: 'admit_process_limit_reached_total{job="admit", instance="a", limit="calls"}', values: '0x6 900x24'}
  - {series: 'admit_log_lines_dropped_total{job="admit", instance="a"}', values: '0x2 1x28'}
  promql_expr_test:
  - expr: &process 'count by (alertname, limit) (ALERTS{alertstate="firing"})'
    eval_time: 8m
    exp_samples:
    - {labels: '{alertname="AdmitProcessLimit", limit="connections"}', value: 1}
    - {labels: '{alertname="AdmitLogLinesDropped"}', value: 1}
  - {expr: *process, eval_time: 25m}
- name: one call is unpriced
  interval: 1m
  input_series:
  - {series: 'admit_proxy_unpriced_total{job="proxy", instance="a", route="/"}', values: '0x5 1x80'}
  promql_expr_test:
  - {expr: &unpriced 'count(ALERTS{alertname="AdmitUnpricedCalls", alertstate="firing"})', eval_time: 4m}
  - {expr: *unpriced, eval_time: 10m, exp_samples: [{value: 1}]}
  - {expr: *unpriced, eval_time: 75m}
- name: one correction is lost
  interval: 1m
  input_series:
  - {series: 'admit_corrections_lost_total{job="admit", instance="a"}', values: '0x5 1x80'}
  promql_expr_test:
  - {expr: &corrections 'count(ALERTS{alertname="AdmitCorrectionsLost", alertstate="firing"})', eval_time: 4m}
  - {expr: *corrections, eval_time: 10m, exp_samples: [{value: 1}]}
  - {expr: *corrections, eval_time: 75m}
- name: a tokens file is unreadable for ten minutes, and a certificate arrives just before its key
  interval: 1m
  input_series:
  - {series: 'admit_process_reload_failed{job="admit", instance="a", files="tokens"}', values: '0 1x9 0x9'}
  - {series: 'admit_process_reload_failed{job="admit", instance="a", files="certificates"}', values: '0x4 1 0x14'}
  promql_expr_test:
  - expr: &reloads 'count by (files) (ALERTS{alertname="AdmitReloadFailed", alertstate="firing"})'
    eval_time: 5m
    exp_samples: [{labels: '{files="tokens"}', value: 1}]
  - {expr: *reloads, eval_time: 12m}
- name: a provider that keeps refusing fires, and an occasional 429 does not
  interval: 1m
  input_series:
  # 800 emails a second, then from 10m to 20m one refused batch every 8 s.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="all", decision="granted"}', values: '0+48000x10 480750+750x9 535500+48000x9'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="all", outcome="throttled"}', values: '0x10 750+750x9 7500x9'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="all", outcome="done"}', values: '0+48000x10 480000x9 528000+48000x9'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="all"}', values: '0x10 1x9 0x9'}
  # Half of all calls from 10m on. Node b leads from 15m on.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="half", decision="granted"}', values: '0+600x15 9000x14'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="half", outcome="throttled"}', values: '0x10 300+300x4 1500x14'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="half", outcome="done"}', values: '0+600x10 6300+300x4 7500x14'}
  - {series: 'admit_decisions_total{job="admit", instance="b", pool="half", decision="granted"}', values: '_x15 0+600x15'}
  - {series: 'admit_permits_ended_total{job="admit", instance="b", pool="half", outcome="throttled"}', values: '0x15 300+300x14'}
  - {series: 'admit_permits_ended_total{job="admit", instance="b", pool="half", outcome="done"}', values: '0x15 300+300x14'}
  # One refused call every 5 minutes, as Retry-After demands.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="retry-after", decision="granted"}', values: '0+60x10 601x4 602x4 603x4 604x4'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="retry-after", outcome="throttled"}', values: '0x10 1x4 2x4 3x4 4x4'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="retry-after", outcome="done"}', values: '0+60x10 600x19'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="retry-after"}', values: '0x10 1x19'}
  # One call in 20 is refused, and every scrape meets its pause.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="occasional", decision="granted"}', values: '0+600x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="occasional", outcome="throttled"}', values: '0+30x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="occasional", outcome="done"}', values: '0+570x30'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="occasional"}', values: '1x30'}
  # An idle pool's only batch is refused once.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="once", decision="granted"}', values: '0x10 100 200x18'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="once", outcome="throttled"}', values: '0x10 100x19'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="once", outcome="done"}', values: '0x11 100x18'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="once"}', values: '0x10 1 0x18'}
  # Callers release only the few grants that were refused.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="unreleased", decision="granted"}', values: '0+600x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="unreleased", outcome="throttled"}', values: '0+2x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="unreleased", outcome="done"}', values: '0x30'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="unreleased"}', values: '0x30'}
  # Every login code is refused from 10m to 20m, while a campaign runs.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="lane", lane="bulk", decision="granted"}', values: '0+48000x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="lane", lane="bulk", outcome="done"}', values: '0+48000x30'}
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="lane", lane="urgent", decision="granted"}', values: '0+60x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="lane", lane="urgent", outcome="throttled"}', values: '0x10 60+60x9 600x9'}
  # An operator has paused the bucket.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="paused", decision="granted"}', values: '0+60x10 600x19'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="paused", outcome="throttled"}', values: '0x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="paused", outcome="done"}', values: '0+60x10 600x19'}
  - {series: 'admit_bucket_paused{job="admit", instance="a", pool="paused"}', values: '0x10 1x19'}
  promql_expr_test:
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderRefusing", alertstate="firing"})'
    eval_time: 13m
  # The campaign's earlier speed does not delay it.
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderRefusing", alertstate="firing", pool="all"})'
    eval_time: 14m
    exp_samples: [{labels: '{pool="all"}', value: 1}]
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderRefusing", alertstate="firing"})'
    eval_time: 15m
    exp_samples:
    - {labels: '{pool="all"}', value: 1}
    - {labels: '{pool="half"}', value: 1}
    - {labels: '{pool="lane"}', value: 1}
    - {labels: '{pool="retry-after"}', value: 1}
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderRefusing", alertstate="firing"})'
    eval_time: 19m
    exp_samples:
    - {labels: '{pool="all"}', value: 1}
    - {labels: '{pool="half"}', value: 1}
    - {labels: '{pool="lane"}', value: 1}
    - {labels: '{pool="retry-after"}', value: 1}
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderRefusing", alertstate="firing"})'
    eval_time: 24m
    exp_samples:
    - {labels: '{pool="half"}', value: 1}
    - {labels: '{pool="retry-after"}', value: 1}
- name: twelve minutes of 500s page
  interval: 1m
  input_series:
  # Every call fails from 10m to 22m, and the jobs retry.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="retries", decision="granted"}', values: '0+600x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="retries", outcome="done"}', values: '0+600x10 6000x11 6600+600x7'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="retries", outcome="failed"}', values: '0x10 600+600x11 7200x7'}
  # The first calls fail. Then jobs die at their deadline in the queue.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="deadlines", decision="granted"}', values: '0+600x10 6100x11 6700+600x7'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="deadlines", outcome="done"}', values: '0+600x10 6000x11 6600+600x7'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="deadlines", outcome="failed"}', values: '0x10 100x19'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="deadlines"}', values: '0x10 90+90x11 1080x7'}
  # Every call hangs until its max_hold, and none has ever succeeded.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="hangs", decision="granted"}', values: '0x10 20+20x19'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="hangs", outcome="expired"}', values: '0x10 20+20x19'}
  promql_expr_test:
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderFailing", alertstate="firing"})'
    eval_time: 13m
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderFailing", alertstate="firing"})'
    eval_time: 16m
    exp_samples:
    - {labels: '{pool="deadlines"}', value: 1}
    - {labels: '{pool="hangs"}', value: 1}
    - {labels: '{pool="retries"}', value: 1}
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderFailing", alertstate="firing"})'
    eval_time: 22m
    exp_samples:
    - {labels: '{pool="deadlines"}', value: 1}
    - {labels: '{pool="hangs"}', value: 1}
    - {labels: '{pool="retries"}', value: 1}
  - expr: 'count by (pool) (ALERTS{alertname="AdmitProviderFailing", alertstate="firing"})'
    eval_time: 23m
    exp_samples:
    - {labels: '{pool="hangs"}', value: 1}
- name: a category without workers is named
  interval: 1m
  input_series:
  - {series: 'admit_lane_unpolled_seconds{job="admit", instance="a", pool="jobs", lane="low", category="email"}', values: '60+60x10'}
  - {series: 'admit_lane_unpolled_seconds{job="admit", instance="a", pool="jobs", lane="low", category="export"}', values: '0x10'}
  alert_rule_test:
  - eval_time: 9m
    alertname: AdmitNoWorkers
    exp_alerts:
    - exp_labels: {severity: page, job: admit, pool: jobs, lane: low, category: email}
      exp_annotations:
        summary: Jobs of category email in lane low of pool jobs could start, but no worker has polled for 10m 0s.
        cure: See the last workers with admitctl workers jobs, and start one for these jobs.
        runbook: docs/operate/runbook.md#admitnoworkers
- name: some failures do not page
  interval: 1m
  input_series:
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="few", decision="granted"}', values: '0+600x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="few", outcome="done"}', values: '0+590x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="few", outcome="failed"}', values: '0+10x30'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="few"}', values: '0+1x30'}
  # One tenant has nearly all the jobs, and they all fail.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="bad-tenant", decision="granted"}', values: '0+6005x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="bad-tenant", outcome="done"}', values: '0+5x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="bad-tenant", outcome="failed"}', values: '0+6000x30'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="bad-tenant"}', values: '0+1000x30'}
  # An idle pool's only job keeps failing.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="one-job", decision="granted"}', values: '0+1x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="one-job", outcome="failed"}', values: '0+1x30'}
  # An idle pool's only batch dies.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="once", decision="granted"}', values: '0x10 100x19'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="once", outcome="dead"}', values: '0x10 100x19'}
  - {series: 'admit_entries_dead{job="admit", instance="a", pool="once"}', values: '0x10 100x19'}
  # Callers release only the few grants that failed.
  - {series: 'admit_decisions_total{job="admit", instance="a", pool="unreleased", decision="granted"}', values: '0+600x30'}
  - {series: 'admit_permits_ended_total{job="admit", instance="a", pool="unreleased", outcome="failed"}', values: '0+10x30'}
  promql_expr_test:
  - expr: 'count_over_time(ALERTS{alertname="AdmitProviderFailing", alertstate="firing"}[30m])'
    eval_time: 30m
- name: releases with one name in two namespaces are separate clusters
  interval: 1m
  input_series:
  - {series: 'admit_raft_leader{job="admit", namespace="prod", instance="admit-0"}', values: '0x10'}
  - {series: 'admit_raft_leader{job="admit", namespace="staging", instance="admit-0"}', values: '1x10'}
  - {series: 'admit_ready{job="admit", namespace="prod", instance="admit-0"}', values: '0x10'}
  - {series: 'admit_cluster_info{job="admit", namespace="prod", instance="admit-0", cluster_id="one"}', values: '1x10'}
  - {series: 'admit_cluster_info{job="admit", namespace="staging", instance="admit-0", cluster_id="two"}', values: '1x10'}
  promql_expr_test:
  - expr: 'count by (alertname, namespace) (ALERTS{alertstate="firing"})'
    eval_time: 10m
    exp_samples: [{labels: '{alertname="AdmitNoLeader", namespace="prod"}', value: 1}]
- name: a consumer alerts before it loses events
  interval: 1m
  input_series:
  - {series: 'admit_event_consumer_retention_ratio{job="admit", instance="a", pool="email", consumer="stopped"}', values: '0+0.02x40'}
  - {series: 'admit_event_consumer_retention_ratio{job="admit", instance="a", pool="email", consumer="running"}', values: '0.01x40'}
  promql_expr_test:
  - expr: 'count by (consumer) (ALERTS{alertname="AdmitEventConsumerLags", alertstate="firing"})'
    eval_time: 30m
    exp_samples: [{labels: '{consumer="stopped"}', value: 1}]
- name: the objective for starting jobs covers the top lane, on whichever node leads
  interval: 1m
  input_series:
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="late", lane="top"}', values: '0x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late", lane="top", le="60"}', values: '0+95x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late", lane="top", le="+Inf"}', values: '0+100x60'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="late-v3", lane="top"}', values: '0x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late-v3", lane="top", le="60.0"}', values: '0+95x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late-v3", lane="top", le="+Inf"}', values: '0+100x60'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="late", lane="bulk"}', values: '1x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late", lane="bulk", le="60"}', values: '0+10x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="late", lane="bulk", le="+Inf"}', values: '0+100x60'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="punctual", lane="top"}', values: '0x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="punctual", lane="top", le="60"}', values: '0+995x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="punctual", lane="top", le="+Inf"}', values: '0+1000x60'}
  - {series: 'admit_lane_rank{job="admit", instance="a", pool="idle", lane="top"}', values: '0x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="idle", lane="top", le="60"}', values: '0+0x60'}
  - {series: 'admit_job_start_delay_seconds_bucket{job="admit", instance="b", pool="idle", lane="top", le="+Inf"}', values: '0+0x60'}
  promql_expr_test:
  - {expr: 'ALERTS{alertname="AdmitJobsStartLate", alertstate="firing"}', eval_time: 10m}
  - expr: 'count by (pool, lane) (ALERTS{alertname="AdmitJobsStartLate", alertstate="firing"})'
    eval_time: 45m
    exp_samples: [{labels: '{pool="late", lane="top"}', value: 1}, {labels: '{pool="late-v3", lane="top"}', value: 1}]
