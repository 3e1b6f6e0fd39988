# The rules of deploy/monitoring/alerts.yml whose conditions are not problems. A test keeps the two files consistent.
groups:
- name: muster
  # Each evaluation queries the other servers, and some query all nodes.
  interval: 2m
  rules:
  - alert: NodeMemoryHighUtilization
    expr: 1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes > 0.9
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Node {{ $labels.node }} is nearly out of memory
      description: The node uses {{ $value | humanizePercentage }} of its memory.
      next_step: Find the largest pods with `muster top pods`, and limit or move them.
  - alert: NodeFilesystemAlmostOutOfSpace
    expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1 and node_filesystem_avail_bytes < 10 * 2^30
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: The disk of node {{ $labels.node }} is nearly full
      description: '{{ $labels.mountpoint }} has {{ $value | humanizePercentage }} free space.'
      next_step: Free space on the node, or enlarge its disk. `muster top pvcs` shows the sizes of the volumes.
  - alert: KubeHpaMaxedOut
    expr: |-
      kube_horizontalpodautoscaler_status_current_replicas >= kube_horizontalpodautoscaler_spec_max_replicas
      and kube_horizontalpodautoscaler_spec_max_replicas > kube_horizontalpodautoscaler_spec_min_replicas
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: HorizontalPodAutoscaler {{ $labels.horizontalpodautoscaler }} is at its maximum
      description: The workload has had {{ $value }} replicas for 15 minutes, and cannot grow with its load.
      next_step: Raise maxReplicas, or find the cause of the load.
  - alert: MusterIngressSlow
    # Exclude only the routes that have enough failures for the problem RouteErrors.
    expr: |-
      histogram_quantile(0.95, sum by (namespace, kind, name, le) (rate(muster_ingress_request_duration_seconds_bucket[5m]))) > 2.5
      unless (sum by (namespace, kind, name) (increase(muster_ingress_errors_total{reason="timeout"}[5m]) or increase(muster_ingress_hung_requests_total[5m])) >= 3)
      / sum by (namespace, kind, name) (increase(muster_ingress_requests_total[5m])) >= 0.05
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.kind }} {{ $labels.name }} is slow'
      description: 5% of the requests take longer than {{ $value | humanizeDuration }}.
      next_step: Check the backend's usage with `muster top`, and its logs.
  - alert: MusterFrequentElections
    # A single server elects itself after each restart.
    expr: max(muster_raft_term - min_over_time(muster_raft_term[15m])) > 3 unless max(muster_raft_members) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The servers keep electing new leaders
      description: There were {{ $value }} elections in 15 minutes. Each restart or upgrade of the leader also causes one.
      next_step: If you did not restart the servers, check their disks and their network, and run `muster member list`.
  - alert: KubeAPIErrors
    expr: sum(rate(apiserver_request_total{code=~"5.."}[5m])) / sum(rate(apiserver_request_total[5m])) > 0.05
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: API requests are failing
      description: '{{ $value | humanizePercentage }} of the requests fail with status 5xx.'
      next_step: Check the admission webhooks, the extension API servers and the servers' logs.
  - alert: KubeAPITerminatedRequests
    expr: sum(rate(apiserver_request_terminations_total[5m])) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The API servers are overloaded
      description: The servers reject or time out {{ $value | humanize }} requests per second.
      next_step: Find the busiest client in the audit log, and limit it with a FlowSchema.
  - alert: MusterVolumesUnprotected
    expr: max(muster_backup_volumes{state="unprotected"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: Some volumes have no backup
      description: Backups do not cover {{ $value }} of the PersistentVolumes.
      next_step: Run `muster backup status`, which gives the reason.
  # Unlike in alerts.yml, this omits the CA and the leader's certificate, which are problems.
  - alert: MusterCertificateExpiring
    expr: |-
      muster_certificate_expiration_timestamp_seconds{job="apiserver", certificate="server"} - time() < 30 * 86400
      unless on (server) muster_raft_leader{job="apiserver"} == 1
    for: 1h
    labels: {severity: critical}
    annotations:
      summary: The certificate of server {{ $labels.server }} expires soon
      description: The automatic renewal has not succeeded, and the certificate expires in {{ $value | humanizeDuration }}.
      next_step: Check the server's log, and run `muster certificate renew` on it.
