import type { KubeObject, Ref } from '../api/objects'

/** Returns the Compose project or the inventory that has deployed an object, as WatchProject names it. */
export function applicationOf({ metadata = {} }: KubeObject): Required<Ref> | undefined {
  const { namespace = '', labels = {}, annotations = {}, ownerReferences = [] } = metadata
  if (ownerReferences.some((owner) => owner.controller) || labels['com.docker.compose.oneoff'] === 'True') return
  const [home, inventory] = annotations['muster.io/inventory']?.split('/') ?? []
  if (home && inventory) return { resource: 'manifests', namespace: home, name: inventory }
  const project = labels['app.kubernetes.io/part-of']
  if (labels['app.kubernetes.io/managed-by'] !== 'muster-compose' || !project) return
  return { resource: 'compose', namespace, name: project }
}

/** Says what becomes of a change to an application's object. */
export const driftWarning = ({ resource, name }: Ref) =>
  resource === 'compose'
    ? `This object belongs to the Compose project ${name}. A change here is drift: the Compose file stays as it is, and the next deployment resets what the file sets.`
    : 'This object is deployed from manifests. A change here is drift: the manifests stay as they are, and the next deployment resets what they set.'
