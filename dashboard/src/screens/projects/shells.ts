import type { Pod } from 'kubernetes-types/core/v1'
import type { view } from '../../api/messages'
import { acceptsShell, containersOf, defaultContainer } from '../pods/status'

export interface Shell {
  pod: string
  container: string
  node: string
  ready: boolean
}

/** Selectors can overlap, so a pod counts only for its controller. */
function isControlledBy({ metadata }: Pod, { kind, name }: view.Reference) {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller)
  if (kind !== 'Deployment') return owner?.kind === kind && owner.name === name
  return owner?.name === `${name}-${metadata?.labels?.['pod-template-hash']}`
}

/** Returns the place for a shell in each running pod of a workload. Ready pods are first. */
export function shellsOf(workload: view.Reference, pods: Pod[]): Shell[] {
  const own = pods.filter((pod) => isControlledBy(pod, workload) && !pod.metadata?.deletionTimestamp)
  const shells = own.flatMap((pod) => {
    const running = containersOf(pod).filter((container) => !container.role && acceptsShell(container))
    const container = running.find(({ spec }) => spec.name === defaultContainer(pod)) ?? running[0]
    if (!container) return []
    const ready = !!container.status?.ready
    return { pod: pod.metadata?.name ?? '', container: container.spec.name, node: pod.spec?.nodeName ?? '', ready }
  })
  return shells.sort((a, b) => Number(b.ready) - Number(a.ready))
}
