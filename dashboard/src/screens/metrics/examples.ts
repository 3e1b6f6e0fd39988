import type { Unit } from '../../lib/units'

export interface Example {
  title: string
  query: string
  unit: Unit
  /** Whether the series belong to no namespace. */
  cluster?: boolean
}

const requests = (labels = '') => `sum by (namespace, service) (rate(muster_ingress_requests_total${labels}[5m]))`

export const examples: Example[] = [
  {
    title: 'CPU by workload',
    query: 'sum by (namespace, workload) (muster_workload_cpu_usage_cores)',
    unit: 'cores',
  },
  {
    title: 'Memory by pod',
    query: 'sum by (namespace, pod) (container_memory_working_set_bytes{container!=""})',
    unit: 'bytes',
  },
  { title: 'Requests by Service', query: requests(), unit: 'perSecond' },
  { title: 'Share of 5xx responses', query: `${requests('{code="5xx"}')}\n/ ${requests()}`, unit: 'percent' },
  {
    title: 'Latency, 99th percentile',
    query:
      'histogram_quantile(0.99, sum by (namespace, service, le) (rate(muster_ingress_request_duration_seconds_bucket[5m])))',
    unit: 'seconds',
  },
  {
    title: 'Restarts in an hour',
    query: 'sum by (namespace, pod) (round(increase(kube_pod_container_status_restarts_total[1h])))',
    unit: 'number',
  },
  {
    title: 'Data on volumes',
    query: 'max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_used_bytes)',
    unit: 'bytes',
  },
  {
    title: 'Memory used on nodes',
    query: '1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes',
    unit: 'percent',
    cluster: true,
  },
]
