import { rpc } from './http'
import { allowed, type Permission } from './permissions'
import { useLoad } from './remote'

/** With more namespaces than this, the user has to select one. */
const maxScopes = 50

/** Returns the namespaces in which the user has a permission, or "" for all of them and for too many to check. */
async function namespacesWith(permission: Permission, signal: AbortSignal): Promise<string[]> {
  if (await allowed(permission)) return ['']
  const { names } = await rpc('muster.view.v1.ViewService/ListNamespaces', {}, signal)
  if (names.length > maxScopes) return ['']
  const verdicts = await Promise.all(names.map((namespace) => allowed({ ...permission, namespace })))
  return names.filter((_, i) => verdicts[i])
}

/** Returns the namespaces in which to list a resource: for all namespaces, either "" or each one that the user may read. */
async function scopesOf(permission: Permission, signal: AbortSignal): Promise<string[]> {
  if (permission.namespace) return [permission.namespace]
  const readable = await namespacesWith(permission, signal)
  return readable.length > 0 ? readable : ['']
}

/** The Kubernetes API lists all namespaces only for a user who may read the whole cluster. See scopesOf. */
export const useScopes = (resource: string, namespace: string) =>
  useLoad(['scopes', resource, namespace], (signal) => scopesOf({ verb: 'list', resource, namespace }, signal))

/** Whether the user lacks a permission in its namespace or, without one, in every namespace. */
export const useDeniedEverywhere = (permission: Permission) =>
  useLoad(['somewhere', permission], async (signal) =>
    permission.namespace ? allowed(permission) : (await namespacesWith(permission, signal)).length > 0,
  ).data === false
