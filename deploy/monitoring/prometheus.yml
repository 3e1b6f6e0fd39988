# Scrapes all Muster metrics from a pod that uses the ServiceAccount in access.yaml. The job names are
# those that kube-prometheus rules and dashboards expect.
global:
  scrape_interval: 30s

rule_files: [alerts.yml]

scrape_configs:
- job_name: apiserver
  scheme: https
  authorization: &token
    credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
  tls_config: &cluster
    ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
  kubernetes_sd_configs: &servers
  - role: endpointslice
    namespaces: {names: [default]}
  relabel_configs:
  - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}

# Each server runs a scheduler and a controller manager. One of each is the leader.
- job_name: kube-scheduler
  scheme: https
  authorization: *token
  tls_config: *cluster
  kubernetes_sd_configs: *servers
  relabel_configs:
  - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}
  - {source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:6445', target_label: __address__}

- job_name: kube-controller-manager
  scheme: https
  authorization: *token
  tls_config: *cluster
  kubernetes_sd_configs: *servers
  relabel_configs:
  - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}
  - {source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:6446', target_label: __address__}

# Node certificates contain no IP addresses, so Prometheus cannot verify them.
- job_name: kubelet
  scheme: https
  authorization: *token
  tls_config: &node
    insecure_skip_verify: true
  kubernetes_sd_configs: &nodes
  - role: node
  relabel_configs:
  - {source_labels: [__meta_kubernetes_node_name], target_label: node}
  - {source_labels: [__metrics_path__], target_label: metrics_path}

- job_name: cadvisor
  metrics_path: /metrics/cadvisor
  scheme: https
  authorization: *token
  tls_config: *node
  kubernetes_sd_configs: *nodes
  relabel_configs: &kubelet
  - {source_labels: [__meta_kubernetes_node_name], target_label: node}
  - {source_labels: [__metrics_path__], target_label: metrics_path}
  - {target_label: job, replacement: kubelet}

- job_name: probes
  metrics_path: /metrics/probes
  scheme: https
  authorization: *token
  tls_config: *node
  kubernetes_sd_configs: *nodes
  relabel_configs: *kubelet

# This job has no targets until the cluster has an Ingress or a Gateway.
- job_name: muster-ingress
  kubernetes_sd_configs:
  - role: pod
    namespaces: {names: [muster-ingress]}
  relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics, action: keep}
  - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}

# The last two jobs replace kube-state-metrics and node-exporter with the latest samples of Muster's
# metrics history. Without the samples' timestamps, the series of a deleted object end immediately.
- job_name: muster-state
  metrics_path: /prometheus/federate
  params:
    match[]: ['{__name__=~"kube_.+|muster_(node|route)_.+|muster_workload_(cpu|memory|network)_.+"}']
  honor_labels: true
  honor_timestamps: false
  scheme: https
  authorization: *token
  tls_config: *cluster
  static_configs: &api
  - targets: [kubernetes.default.svc:443]

- job_name: muster-machines
  metrics_path: /prometheus/federate
  params:
    match[]: ['{__name__=~"node_.+"}']
  honor_labels: true
  scheme: https
  authorization: *token
  tls_config: *cluster
  static_configs: *api
