import type { Pod, ServiceAccount } from 'kubernetes-types/core/v1'
import { covers } from './config'

export const lists = (holder: Pick<ServiceAccount, 'imagePullSecrets'> | undefined, secret: string) =>
  !!holder?.imagePullSecrets?.some(({ name }) => name === secret)

export const accountName = (pod: Pod) => pod.spec?.serviceAccountName || 'default'

/** Whether a pod waits for an image from a registry. */
export function waitsFor(registry: string, { metadata, spec, status }: Pod) {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])]
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
  const waiting = statuses.filter(({ state }) => /^(ErrImagePull|ImagePullBackOff)$/.test(state?.waiting?.reason ?? ''))
  const images = containers.filter(({ name }) => waiting.some((other) => other.name === name)).map(({ image }) => image)
  return !metadata?.deletionTimestamp && images.some((image = '') => covers(registry, image))
}

/**
 * Whether deleting a waiting pod loses nothing, and makes its controller create a pod that has the login. A pod's
 * imagePullSecrets cannot change, and a pod with a list of its own does not get the list of its ServiceAccount.
 */
export function isReplaceable(pod: Pod, secret: string, account: ServiceAccount | undefined): boolean {
  const controlled = pod.metadata?.ownerReferences?.some(({ controller }) => controller)
  const serves = pod.status?.containerStatuses?.some(({ state }) => state?.running)
  const inherited = (pod.spec?.imagePullSecrets ?? []).every(({ name = '' }) => lists(account, name))
  return !!controlled && !serves && (lists(pod.spec, secret) || (inherited && lists(account, secret)))
}
