import { selector } from '../../api/metrics'
import type { ChartProps } from '../../ui/Chart'
import type { App } from './related'
import { nameOf } from './workload'

type Definition = Pick<ChartProps, 'title' | 'unit' | 'lines' | 'clipLimits'>

const replicaSeries: Record<string, [ready: string, desired: string]> = {
  Deployment: ['kube_deployment_status_replicas_ready', 'kube_deployment_spec_replicas'],
  StatefulSet: ['kube_statefulset_status_replicas_ready', 'kube_statefulset_replicas'],
  DaemonSet: ['kube_daemonset_status_number_ready', 'kube_daemonset_status_desired_number_scheduled'],
}

/** The kind and name under which metrics, logs and events are recorded. A CronJob's runs belong to the CronJob. */
export function recordedAs({ kind, ref, workload }: App): { kind: string; workload: string } {
  const owner = workload.metadata?.ownerReferences?.find(({ kind }) => kind === 'CronJob')
  return owner && /-\d{8,9}$/.test(ref.name) ? { kind: owner.kind, workload: owner.name } : { kind, workload: ref.name }
}

function traffic({ ref, services }: App): Definition[] {
  // The name of a Service needs no escaping in a regular expression.
  const labels = `${selector({ namespace: ref.namespace })},service=~"${services.map(nameOf).join('|')}"`
  const rate = (what: string, more = '') => `sum(rate(muster_ingress_${what}_total{${labels}${more}}[$window]))`
  const serverErrors = `${rate('requests', ',code=~"5.."')} or 0 * ${rate('requests')}`
  const latency = (quantile: number) =>
    `histogram_quantile(${quantile}, sum by (le) (rate(muster_ingress_request_duration_seconds_bucket{${labels}}[$window])))`
  return [
    { title: 'Requests', unit: 'perSecond', lines: [{ label: 'All', query: rate('requests') }] },
    {
      title: 'Errors',
      unit: 'perSecond',
      // The badge also counts gRPC errors, broken responses and hung requests, which have no 5xx status.
      lines: [
        { label: '5xx', query: serverErrors, style: 'errors' },
        { label: 'Other', query: `${rate('errors')} - (${serverErrors}) > 0.001` },
        { label: 'Hung', query: `${rate('hung_requests')} > 0` },
      ],
    },
    {
      title: 'Latency',
      unit: 'seconds',
      lines: [
        { label: 'p50', query: latency(0.5) },
        { label: 'p99', query: latency(0.99) },
      ],
    },
  ]
}

/** The charts of an application. Only the ingress measures traffic, so those charts need a route. */
export function charts(app: App): Definition[] {
  const { namespace, name } = app.ref
  const { kind, workload } = recordedAs(app)
  const pods =
    selector({ namespace, workload, workload_kind: kind }) +
    (kind === app.kind ? '' : `,pod=~${JSON.stringify(`${name}-.+`)}`)
  const declared = (what: string, resource: string) =>
    `sum(kube_pod_container_resource_${what}{${pods},resource="${resource}"})`
  const self = selector({ namespace, [kind.toLowerCase()]: name })
  const [ready, desired] = replicaSeries[kind] ?? []
  return [
    ...(app.routes.length > 0 ? traffic(app) : []),
    {
      title: 'CPU',
      unit: 'cores',
      clipLimits: true,
      lines: [
        { label: 'Used', query: `sum(rate(container_cpu_usage_seconds_total{${pods},container!=""}[$window]))` },
        { label: 'Requested', query: declared('requests', 'cpu'), style: 'limit' },
      ],
    },
    {
      title: 'Memory',
      unit: 'bytes',
      clipLimits: true,
      lines: [
        { label: 'Used', query: `sum(container_memory_working_set_bytes{${pods},container!=""})` },
        { label: 'Limit', query: declared('limits', 'memory'), style: 'limit' },
      ],
    },
    ready
      ? {
          title: 'Replicas',
          unit: 'count',
          lines: [
            { label: 'Ready', query: `max(${ready}{${self}})` },
            { label: 'Desired', query: `max(${desired}{${self}})`, style: 'limit' },
          ],
        }
      : {
          title: 'Pods',
          unit: 'count',
          lines: [{ label: 'Running', query: `sum(kube_pod_status_phase{${pods},phase="Running"}) or vector(0)` }],
        },
  ]
}
