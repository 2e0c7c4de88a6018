# Prometheus alerts for the metrics of Kcore nodes (node: metrics in /etc/kcore/kcored.yaml).
# /usr/share/doc/kcore/docs/reference/metrics.md describes the metrics.
groups:
- name: kcore
  rules:
  - alert: KcoreNodeSilent
    expr: up{job="kcore"} == 0 and on () count(up{job="kcore"} == 0) > (max(kcore_peers_rebooting) or vector(0))
    for: 5m
    annotations:
      summary: kcored of {{ $labels.instance }} does not answer; its guests keep their network
  - alert: KcoreNodeDead
    expr: max(kcore_peers{state="dead"}) > (max(kcore_peers_rebooting) or vector(0))
    for: 5m
    annotations:
      summary: "dead hosts: {{ $value }}; kctl get nodes names them"
  - alert: KcoreNoQuorum
    expr: kcore_quorum == 0 unless on () (max(kcore_peers{state="dead"}) == 1 and max(kcore_peers_rebooting) == 1)
    for: 1m
    annotations:
      summary: "{{ $labels.instance }} has no quorum, so no address is assigned and no VM fails over: kctl status"
  - alert: KcoreCatalogsDiffer
    expr: kcore_state_divergence_seconds > 60
    annotations:
      summary: "{{ $labels.instance }} and {{ $labels.peer }} have different views of the cluster: kctl status"
  - alert: KcorePathBroken
    expr: kcore_peer_path_up == 0
    for: 2m
    annotations:
      summary: "tunnel packets of {{ $labels.instance }} do not reach {{ $labels.peer }}: kctl doctor"
  - alert: KcoreNetworkFailed
    expr: kcore_network_ready == 0
    for: 2m
    annotations:
      summary: "{{ $labels.network }} does not work on {{ $labels.instance }}: kctl describe network {{ $labels.network }}"
  - alert: KcoreFirewallBlocks
    expr: kcore_firewall_blocks > 0
    for: 2m
    annotations:
      summary: "a firewall on {{ $labels.instance }} drops traffic that guests need: kctl doctor"
  - alert: KcoreVmDoesNotRun
    expr: kcore_vm_state{state=~"failed|paused"} == 1
    for: 2m
    annotations:
      summary: "VM {{ $labels.vm }} on {{ $labels.instance }} is {{ $labels.state }}: kctl describe vm {{ $labels.vm }}"
  - alert: KcoreVmNotProtected
    expr: kcore_vm_copy_complete == 0
    for: 15m
    annotations:
      summary: "VM {{ $labels.vm }} has no complete replica, so it cannot fail over: kctl describe vm {{ $labels.vm }}"
  - alert: KcoreVmBackupOld
    expr: time() - max by (vm) (kcore_vm_backup_timestamp_seconds) > 24 * 3600
    for: 6h
    annotations:
      summary: "VM {{ $labels.vm }} has no backup of the last day: kctl get schedules"
  - alert: KcoreVmBusy
    expr: rate(kcore_vm_cpu_seconds_total[5m]) / kcore_vm_cpus > 0.95
    for: 1h
    annotations:
      summary: "VM {{ $labels.vm }} has used all its vCPUs for an hour: kctl top"
  - alert: KcoreProblem
    expr: max by (check) (kcore_findings{severity="failure"}) > 0
    for: 10m
    annotations:
      summary: "the cluster has a problem ({{ $labels.check }}): kctl status"
  - alert: KcoreKernelDrifts
    expr: increase(kcore_kernel_repairs_total[1h]) > 10
    annotations:
      summary: "another program keeps changing the network settings of Kcore on {{ $labels.instance }}: kctl events"
  - alert: KcoreAddressesRunOut
    expr: min by (network) (kcore_ipam_addresses{state="free"} / ignoring (state) sum without (state) (kcore_ipam_addresses)) < 0.15
    for: 10m
    annotations:
      summary: "network {{ $labels.network }} has few addresses left: kctl get ips --network {{ $labels.network }}"
