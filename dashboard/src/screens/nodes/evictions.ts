import type { Pod } from 'kubernetes-types/core/v1'
import { toApiError } from '../../api/errors'
import { query, request } from '../../api/http'
import { apiPath, fieldManager, listObjects, patchObject } from '../../api/objects'
import { sleep } from '../../api/remote'
import { type Consent, consented, type PlannedPod, planPod } from './plan'

export interface Eviction extends PlannedPod {
  state: 'Waiting' | 'Blocked' | 'Terminating' | 'Evicted' | 'Failed'
  reason?: string
  retryAt?: number
}

/** The delay before an eviction is repeated, as in kubectl. */
const retryDelay = 5000

export const podsOn = (node: string) => ({ fieldSelector: `spec.nodeName=${node}` })

export const setCordoned = (name: string, cordoned: boolean) =>
  patchObject({ resource: 'nodes', name }, { spec: { unschedulable: cordoned || null } })

async function evict(pod: Eviction, signal: AbortSignal): Promise<Eviction> {
  const { namespace, name, uid } = pod
  // The precondition protects a StatefulSet's replacement, which has the same name.
  const deleteOptions = { preconditions: { uid } }
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name }, deleteOptions }
  try {
    const path = await apiPath({ resource: 'pods', namespace, name }, 'eviction')
    await request(path + query({ fieldManager }), { body, signal })
    return { ...pod, state: 'Terminating', reason: undefined }
  } catch (error) {
    const { code, message, status } = toApiError(error)
    const [cause] = status?.details?.causes ?? []
    if (code === 404 || cause?.reason === 'NamespaceTerminating')
      return { ...pod, state: 'Terminating', reason: undefined }
    // Status 500 means a misconfiguration, such as two PodDisruptionBudgets for one pod.
    const state = code === 429 ? 'Blocked' : [0, 409, 502, 503, 504].includes(code) ? 'Waiting' : 'Failed'
    return { ...pod, state, reason: cause?.message ?? message, retryAt: Date.now() + retryDelay }
  }
}

/**
 * Cordons a node, evicts its pods, and resolves when each pod is gone or has failed, or when the signal is aborted.
 * It throws without evicting anything if a pod needs more consent than was given. prepare runs before the evictions.
 */
export async function drain(
  node: string,
  consent: Consent,
  report: (pods: Eviction[]) => void,
  signal: AbortSignal,
  prepare?: () => Promise<void>,
) {
  const list = () => listObjects<Pod>('pods', podsOn(node), signal)
  await setCordoned(node, true)
  // Pods may have arrived between the preview and the cordon.
  const planned = (await list()).map((pod) => planPod(pod)).filter((pod) => !pod.skipped)
  const unexpected = planned.find((pod) => !consented(pod, consent))
  if (unexpected) throw new Error(`The pod ${unexpected.namespace}/${unexpected.name} is new, and needs your consent.`)

  let pods = planned.map((pod): Eviction => ({ ...pod, state: 'Waiting' }))
  const due = ({ state, retryAt = 0 }: Eviction) =>
    (state === 'Waiting' || state === 'Blocked') && retryAt <= Date.now()
  const refresh = async () => {
    const present = new Set((await list()).map((pod) => pod.metadata?.uid))
    pods = pods.map((pod) => (present.has(pod.uid) ? pod : { ...pod, state: 'Evicted', reason: undefined }))
    report(pods)
  }
  report(pods)
  // A volume's move replaces the pods that use it.
  await prepare?.().then(refresh)
  while (!signal.aborted && pods.some(({ state }) => state !== 'Evicted' && state !== 'Failed')) {
    pods = await Promise.all(pods.map((pod) => (due(pod) ? evict(pod, signal) : pod)))
    report(pods)
    await sleep(1000, signal)
    try {
      await refresh()
    } catch (error) {
      if (!toApiError(error).temporary) throw error
    }
  }
}
