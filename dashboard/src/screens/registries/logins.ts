import type { Namespace, Pod, Secret, ServiceAccount } from 'kubernetes-types/core/v1'
import { deleteObject, findObject, getObject, type KubeObject, listObjects } from '../../api/objects'
import { apply } from '../edit/apply'
import { type Credentials, secretType, withLogin, withoutLogin } from './config'
import { accountName, isReplaceable, lists, waitsFor } from './pods'

/** The Secret with a namespace's logins, which the ServiceAccount default passes to its pods. */
export const sharedSecret = 'registry-logins'

export interface Place {
  namespace: string
  /** The Secret that has the login. */
  secret: string
  /** The labels of the namespace, if it has to be created. */
  namespaceLabels?: Record<string, string>
}

/** Returns the objects that pass the shared Secret to the pods of ServiceAccounts, with the namespace if it is missing. */
async function attach({ namespace, namespaceLabels }: Place, accounts: string[]): Promise<KubeObject[]> {
  const objects: (Namespace | ServiceAccount)[] = []
  for (const name of new Set(accounts)) {
    const account = await findObject<ServiceAccount>({ resource: 'serviceaccounts', namespace, name })
    if (lists(account, sharedSecret)) continue
    if (!account && name !== 'default') continue
    if (!account && !(await findObject({ resource: 'namespaces', name: namespace }))) {
      objects.push({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels: namespaceLabels } })
    }
    const imagePullSecrets = [...(account?.imagePullSecrets ?? []), { name: sharedSecret }]
    objects.push({
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name, namespace },
      ...account,
      imagePullSecrets,
    })
  }
  return objects
}

export interface Retries {
  /** The number of pods that were replaced, and so pull again without their backoff. */
  replaced: number
  /** The waiting pods that will never use the login. */
  unaffected: string[]
}

async function retry({ namespace, secret }: Place, pods: Pod[]): Promise<Retries> {
  const result: Retries = { replaced: 0, unaffected: [] }
  for (const pod of pods) {
    const { name = '', uid } = pod.metadata ?? {}
    try {
      const account = await findObject<ServiceAccount>({
        resource: 'serviceaccounts',
        namespace,
        name: accountName(pod),
      })
      if (isReplaceable(pod, secret, account)) {
        await deleteObject({ resource: 'pods', namespace, name }, { uid })
        result.replaced++
        continue
      }
    } catch {
      // The login is stored, and the pod is reported.
    }
    if (!lists(pod.spec, secret)) result.unaffected.push(name)
  }
  return result
}

/** Stores a login in one transaction, and then retries the pods that wait for the registry. */
export async function saveLogin(place: Place, credentials: Credentials): Promise<Retries> {
  const { namespace, secret: name } = place
  const [stored, pods] = await Promise.all([
    findObject<Secret>({ resource: 'secrets', namespace, name }),
    listObjects<Pod>('pods', { namespace, fieldSelector: 'status.phase=Pending' }).catch(() => []),
  ])
  if (stored && stored.type !== secretType) throw new Error(`The Secret ${name} exists, and has no registry logins.`)
  const waiting = pods.filter((pod) => waitsFor(credentials.registry, pod))
  const secret = stored ?? { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, type: secretType }
  const attached = name === sharedSecret ? await attach(place, ['default', ...waiting.map(accountName)]) : []
  await apply([...attached, withLogin(secret, credentials)], {})
  return retry(place, waiting)
}

/** The Secret stays even if it is empty, because running pods name it. */
export async function removeLogin({ namespace, secret: name }: Place, registry: string) {
  const secret = await getObject<Secret>({ resource: 'secrets', namespace, name })
  await apply([withoutLogin(secret, registry)], {})
}
