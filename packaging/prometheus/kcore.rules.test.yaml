# For promtool test rules. The node b reboots, and misses its deadline after ten minutes.
rule_files: [kcore.rules.yaml]
tests:
- interval: 1m
  input_series:
  - {series: 'up{job="kcore",instance="b"}', values: 0x20}
  - {series: 'kcore_peers{instance="a",state="dead"}', values: 1x20}
  - {series: 'kcore_peers_rebooting{instance="a"}', values: 1x9 0x10}
  - {series: 'kcore_quorum{instance="a"}', values: 0x20}
  promql_expr_test:
  - {expr: count(ALERTS), eval_time: 9m, exp_samples: []}
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 16m, exp_samples: [{labels: '{}', value: 3}]}
# Nodes of 0.3.0 lack the metric of reboots.
- interval: 1m
  input_series:
  - {series: 'up{job="kcore",instance="b"}', values: 0x20}
  - {series: 'kcore_peers{instance="a",state="dead"}', values: 1x20}
  - {series: 'kcore_quorum{instance="a"}', values: 0x20}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{}', value: 3}]}
