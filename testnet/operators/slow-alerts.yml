# For `promtool test rules`: the alerts that need a long wait or a second build. Node a is ill, and node b is not.
rule_files: [../../docs/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'synod_ready{instance="a"}', values: 0x20}
      - {series: 'synod_ready{instance="b"}', values: 0x8 1x11}
      - {series: 'synod_leader_changes_total{instance="a", reason="no_progress"}', values: 0+0.5x30}
      - {series: 'synod_leader_changes_total{instance="a", reason="disconnected"}', values: 0+0.5x30}
      - {series: 'synod_leader_changes_total{instance="b", reason="new_epoch"}', values: 0+5x30}
      # The first disk is nearly full, the second loses 1 GB an hour, and the third is large enough.
      - {series: 'synod_disk_free_bytes{instance="a", disk="1"}', values: 2e9x120}
      - {series: 'synod_disk_free_bytes{instance="a", disk="2"}', values: 20e9-17e6x120}
      - {series: 'synod_disk_free_bytes{instance="b"}', values: 100e9-17e6x120}
      - {series: 'synod_build_info{job="a", instance="1", version="1", commit="x"}', values: 1x1500}
      - {series: 'synod_build_info{job="a", instance="2", version="1", commit="y"}', values: 1x1500}
      - {series: 'synod_build_info{job="b", instance="1", version="1", commit="x"}', values: 1x1500}
      - {series: 'synod_build_info{job="b", instance="2", version="1", commit="x"}', values: 1x1500}
    promql_expr_test:
      - expr: &firing count by (alertname, instance, job) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SynodNodeNotReady", instance="a"}', value: 1}
          - {labels: '{alertname="SynodLeaderUnstable", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="SynodDiskLow", instance="a"}', value: 2}
      - expr: *firing
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="SynodVersionsDiffer", job="a"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'synod_hash_split_height{instance="a"}', values: 0 1035 0}
      - {series: 'synod_hash_split_height{instance="b"}', values: 0 0 0}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="SynodHashSplit", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 2m
        exp_samples: []
  # Node a is stalled, and its clock is wrong. Node b lacks a quorum only by self-reported heights, but node c
  # really lacks one.
  - interval: 1m
    input_series:
      - {series: 'synod_stalled_seconds{instance="a"}', values: 20+60x10}
      - {series: 'synod_stalled_seconds{instance="b"}', values: 0x10}
      - {series: 'synod_member_clock_skew_seconds{instance="a", member="b"}', values: 300x10}
      - {series: 'synod_member_clock_skew_seconds{instance="b", member="c"}', values: 5x10}
      - {series: 'synod_members_voting{instance="b"}', values: 2x10}
      - {series: 'synod_members_lagging{instance="b"}', values: 1x10}
      - {series: 'synod_members_quorum{instance="b"}', values: 3x10}
      - {series: 'synod_members_voting{instance="c"}', values: 1x10}
      - {series: 'synod_members_lagging{instance="c"}', values: 1x10}
      - {series: 'synod_members_quorum{instance="c"}', values: 3x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="SynodNodeStalled", instance="a"}', value: 1}
          - {labels: '{alertname="SynodClocksDiffer", instance="a"}', value: 1}
          - {labels: '{alertname="SynodQuorumLost", instance="c"}', value: 1}
