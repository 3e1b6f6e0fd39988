# Helm values for the kube-prometheus-stack chart. See docs/how-to/kube-prometheus-stack.md.

# Muster does not run these components.
kubeEtcd:
  enabled: false
kubeProxy:
  enabled: false
coreDns:
  enabled: false

# The scheduler and the controller manager are not pods, so the chart's Services would select nothing.
# Both stay enabled for their rules and dashboards, and additionalServiceMonitors scrapes them.
kubeScheduler:
  service:
    enabled: false
  serviceMonitor:
    enabled: false
kubeControllerManager:
  service:
    enabled: false
  serviceMonitor:
    enabled: false

prometheus:
  additionalServiceMonitors:
  # The Service "kubernetes" lists the servers. Each endpoint below replaces the port and the job name.
  - name: muster-servers
    namespaceSelector:
      matchNames: [default]
    selector:
      matchLabels: {component: apiserver, provider: kubernetes}
    endpoints:
    - port: https
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      relabelings:
      - {action: replace, sourceLabels: [__address__], regex: '(.+):\d+', replacement: '$1:6445', targetLabel: __address__}
      - {action: replace, replacement: kube-scheduler, targetLabel: job}
    - port: https
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      relabelings:
      - {action: replace, sourceLabels: [__address__], regex: '(.+):\d+', replacement: '$1:6446', targetLabel: __address__}
      - {action: replace, replacement: kube-controller-manager, targetLabel: job}

  additionalPodMonitors:
  # This monitor has no targets until the cluster has an Ingress or a Gateway.
  - name: muster-ingress
    namespaceSelector:
      matchNames: [muster-ingress]
    selector: {}
    podMetricsEndpoints:
    - port: metrics
      # Keep the namespace of each route.
      honorLabels: true
      relabelings:
      - {action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
      - {action: replace, replacement: muster-ingress, targetLabel: job}

prometheus-node-exporter:
  # The chart's defaults, with Muster's per-pod mounts added to the excluded mount points.
  extraArgs:
  - --collector.filesystem.mount-points-exclude=^/(dev|proc|sys|run/containerd/.+|var/lib/docker/.+|var/lib/kubelet/.+|var/lib/muster/agent/agent/(pods|binds|mounts)/.+)($|/)
  - --collector.filesystem.fs-types-exclude=^(autofs|binfmt_misc|bpf|cgroup2?|configfs|debugfs|devpts|devtmpfs|fusectl|hugetlbfs|iso9660|mqueue|nsfs|overlay|proc|procfs|pstore|rpc_pipefs|securityfs|selinuxfs|squashfs|sysfs|tracefs|erofs)$
