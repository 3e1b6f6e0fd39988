import type { view } from '../../api/messages'
import { latest, useMetrics } from '../../api/metrics'

export interface Usage {
  /** In cores. */
  cpu?: number
  /** In bytes. */
  memory?: number
}

const recent = { seconds: 45 }

/** Follows what the pods of each workload use now. A value is missing without metrics, or before the first samples. */
export function useUsage(workloads: view.Reference[]): (workload: view.Reference) => Usage {
  // A dot in a name matches too much, which the lookup ignores.
  const oneOf = (key: 'namespace' | 'name') =>
    JSON.stringify([...new Set(workloads.map((w) => w[key]))].sort().join('|'))
  const containers = `{namespace=~${oneOf('namespace')},workload=~${oneOf('name')},container!=""}`
  const queries = [
    `rate(container_cpu_usage_seconds_total${containers}[$window])`,
    `container_memory_working_set_bytes${containers}`,
  ]
  const sums = queries.map((query) => `sum by (namespace, workload_kind, workload) (${query})`)
  const { data } = useMetrics(workloads.length > 0 ? sums : null, recent)
  return ({ namespace, kind, name }) => {
    const [cpu, memory] = (data?.results ?? []).map((all) =>
      latest(
        all.find(
          ({ labels }) => labels.namespace === namespace && labels.workload_kind === kind && labels.workload === name,
        ),
      ),
    )
    return { cpu, memory }
  }
}
