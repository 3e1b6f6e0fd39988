# Alert rules in Prometheus' format. Their expressions work on Muster's metrics history and on a
# Prometheus that uses prometheus.yml. The tests are in dashboardgen/alerts_test.go.
# Muster's built-in alerts have copies of the rules whose conditions are not problems.
groups:
- name: muster-nodes
  rules:
  - alert: KubeNodeNotReady
    expr: kube_node_status_condition{condition="Ready", status="true"} == 0
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'Node {{ $labels.node }} is not ready. Run muster doctor on the node.'}
  - alert: KubeNodePressure
    expr: kube_node_status_condition{condition=~".+Pressure", status="true"} == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'Node {{ $labels.node }} has {{ $labels.condition }}, and may evict pods.'}
  - alert: MusterNodeDisk
    expr: kube_node_status_condition{condition=~"DiskFailed|DiskLow", status="true"} == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'Node {{ $labels.node }} has {{ $labels.condition }}. Run muster status.'}
  - alert: NodeMemoryHighUtilization
    expr: 1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes > 0.9
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'Node {{ $labels.node }} uses {{ $value | humanizePercentage }} of its memory.'}
  - alert: NodeFilesystemAlmostOutOfSpace
    expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1 and node_filesystem_avail_bytes < 10 * 2^30
    for: 15m
    labels: {severity: critical}
    annotations: {summary: '{{ $labels.mountpoint }} on node {{ $labels.node }} has {{ $value | humanizePercentage }} free space.'}
- name: muster-workloads
  rules:
  - alert: KubePodCrashLooping
    expr: max by (namespace, pod, container) (increase(kube_pod_container_status_restarts_total[10m])) > 0
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} keeps restarting.'}
  - alert: KubeContainerOOMKilled
    expr: |-
      max by (namespace, pod, container) (kube_pod_container_status_last_terminated_reason{reason="OOMKilled"})
      and max by (namespace, pod, container) (increase(kube_pod_container_status_restarts_total[10m])) > 0
    labels: {severity: warning}
    annotations: {summary: 'Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} ran out of memory.'}
  - alert: KubePodPending
    expr: max by (namespace, pod) (kube_pod_status_phase{phase="Pending"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'Pod {{ $labels.namespace }}/{{ $labels.pod }} does not start. Run muster explain pod.'}
  - alert: KubeDeploymentReplicasMismatch
    expr: kube_deployment_status_replicas_available < kube_deployment_spec_replicas
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'Deployment {{ $labels.namespace }}/{{ $labels.deployment }} has too few available pods ({{ $value }}).'}
  - alert: KubeDeploymentRolloutStuck
    expr: kube_deployment_status_condition{condition="Progressing", status="false"} == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'The rollout of Deployment {{ $labels.namespace }}/{{ $labels.deployment }} exceeded its progress deadline.'}
  - alert: KubeStatefulSetReplicasMismatch
    expr: kube_statefulset_status_replicas_ready < kube_statefulset_replicas
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} has too few ready pods ({{ $value }}).'}
  - alert: KubeDaemonSetUnavailable
    expr: kube_daemonset_status_number_unavailable > 0
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} has unavailable pods ({{ $value }}).'}
  - alert: KubeJobFailed
    expr: kube_job_failed{condition="true"} == 1
    labels: {severity: warning}
    annotations: {summary: 'Job {{ $labels.namespace }}/{{ $labels.job_name }} failed. Delete the Job to resolve this alert.'}
  - alert: KubeHpaMaxedOut
    expr: |-
      kube_horizontalpodautoscaler_status_current_replicas >= kube_horizontalpodautoscaler_spec_max_replicas
      and kube_horizontalpodautoscaler_spec_max_replicas > kube_horizontalpodautoscaler_spec_min_replicas
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'HorizontalPodAutoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} is at its maximum.'}
  - alert: KubePersistentVolumeFillingUp
    expr: min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes unless kubelet_volume_stats_used_bytes == 0) < 0.1
    for: 5m
    labels: {severity: critical}
    annotations: {summary: 'PersistentVolumeClaim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} free space.'}
  - alert: MusterVolumeStandbyStale
    expr: max by (namespace, persistentvolumeclaim) (muster_volume_standby_age_seconds > muster_volume_standby_stale_after_seconds)
    for: 15m
    labels: {severity: warning}
    annotations: {summary: 'The standby of PersistentVolumeClaim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is stale or missing. Run muster volume list.'}
- name: muster-ingress
  rules:
  - alert: MusterIngressErrors
    expr: |-
      sum by (namespace, kind, name) (rate(muster_ingress_errors_total[5m])
        unless on (namespace, service) label_replace(kube_deployment_spec_replicas == 0, "service", "$1", "deployment", "(.+)"))
      / (sum by (namespace, kind, name) (rate(muster_ingress_requests_total[5m])) > 0.1) > 0.05
    for: 5m
    labels: {severity: critical}
    annotations: {summary: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} fails {{ $value | humanizePercentage }} of its requests.'}
  - alert: MusterIngressRequestsHang
    expr: |-
      sum by (namespace, kind, name) (rate(muster_ingress_errors_total{reason="timeout"}[5m]) or rate(muster_ingress_hung_requests_total[5m]))
      / sum by (namespace, kind, name) (rate(muster_ingress_requests_total[5m])) > 0.15
    for: 15m
    labels: {severity: warning}
    annotations: {summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} time out or hang.'}
  - alert: MusterIngressSlow
    expr: histogram_quantile(0.95, sum by (namespace, kind, name, le) (rate(muster_ingress_request_duration_seconds_bucket[5m]))) > 2.5
    for: 15m
    labels: {severity: warning}
    annotations: {summary: '5% of the requests to {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} take longer than {{ $value | humanizeDuration }}.'}
  - alert: MusterIngressCertificateExpiring
    expr: max by (namespace, secret) (muster_certificate_expiration_timestamp_seconds{secret!=""}) - time() < 2 * 86400
    for: 1h
    labels: {severity: warning}
    annotations: {summary: 'The ACME certificate in Secret {{ $labels.namespace }}/{{ $labels.secret }} is not issued, or expires within two days.'}
- name: muster-control-plane
  rules:
  - alert: MusterNoLeader
    expr: absent(muster_raft_leader == 1)
    for: 2m
    labels: {severity: critical}
    annotations: {summary: 'No server reports that it is the leader, so the cluster may accept no changes.'}
  - alert: MusterServerDown
    expr: max(muster_raft_members) - count(muster_raft_members) > 0
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'Not all servers respond ({{ $value }} missing). Run muster member list.'}
  - alert: MusterFrequentElections
    # A single server elects itself after each restart.
    expr: max(muster_raft_term - min_over_time(muster_raft_term[15m])) > 3 unless max(muster_raft_members) == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: 'The servers had {{ $value }} elections in 15 minutes. If you did not restart them, check their disks and their network.'}
  - alert: MusterComponentHasNoLeader
    expr: |-
      absent(leader_election_master_status{job="kube-scheduler"} == 1)
      or absent(leader_election_master_status{job="kube-controller-manager"} == 1)
    for: 5m
    labels: {severity: critical}
    annotations: {summary: 'No scheduler or no controller manager is active.'}
  - alert: KubeAPIErrors
    expr: sum(rate(apiserver_request_total{code=~"5.."}[5m])) / sum(rate(apiserver_request_total[5m])) > 0.05
    for: 10m
    labels: {severity: critical}
    annotations: {summary: '{{ $value | humanizePercentage }} of API requests fail with status 5xx.'}
  - alert: KubeAPITerminatedRequests
    expr: sum(rate(apiserver_request_terminations_total[5m])) > 1
    for: 10m
    labels: {severity: warning}
    annotations: {summary: 'The API servers are overloaded, and reject or time out {{ $value | humanize }} requests per second.'}
  - alert: MusterBackupFailing
    expr: muster_backup_failing == 1
    for: 15m
    labels: {severity: critical}
    annotations: {summary: 'The backups of server {{ $labels.instance }} fail. Run muster backup status.'}
  - alert: MusterVolumesUnprotected
    expr: max(muster_backup_volumes{state="unprotected"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations: {summary: 'Backups do not cover {{ $value }} PersistentVolumes. Run muster backup status.'}
  - alert: MusterCertificateExpiring
    expr: muster_certificate_expiration_timestamp_seconds{job="apiserver"} - time() < 30 * 86400
    for: 1h
    labels: {severity: critical}
    annotations: {summary: 'The {{ $labels.certificate }} certificate of server {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'}
