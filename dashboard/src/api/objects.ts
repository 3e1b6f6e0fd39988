import type { ObjectMeta, Preconditions, Status } from 'kubernetes-types/meta/v1'
import { findResource } from './discovery'
import { ApiError, fromStatus } from './errors'
import { query, request } from './http'
import { type Remote, sleep, useRemote } from './remote'
import { stream } from './streams'

export interface KubeObject {
  apiVersion?: string
  kind?: string
  metadata?: ObjectMeta
}

/** Identifies an object. The resource is "plural" or "plural.group". */
export interface Ref {
  resource: string
  namespace?: string
  name: string
}

export interface Selection {
  namespace?: string
  labelSelector?: string
  fieldSelector?: string
}

/** It also makes the server reject a write that would destroy the data of a deleted PVC. */
export const fieldManager = 'muster-dashboard'

/** Returns a field selector for a name, which may contain the selector's own punctuation. */
export const named = (name: string, field = 'metadata.name') => `${field}=${name.replace(/[\\,=]/g, '\\$&')}`

/** Returns the API path of an object, or of a collection if there is no name. */
export async function apiPath({ resource, namespace, name }: Omit<Ref, 'name'> & { name?: string }, subresource = '') {
  const { group, apiVersion, plural, namespaced } = await findResource(resource)
  const segments = [...(namespaced && namespace ? ['namespaces', namespace] : []), plural, name, subresource]
  const path = segments.flatMap((segment) => (segment ? [encodeURIComponent(segment)] : [])).join('/')
  return `/${group ? 'apis' : 'api'}/${apiVersion}/${path}`
}

export const getObject = async <T = KubeObject>(ref: Ref, signal?: AbortSignal) =>
  request<T>(await apiPath(ref), { signal })

/** Gets an object, or undefined if it does not exist. */
export const findObject = <T = KubeObject>(ref: Ref, signal?: AbortSignal) =>
  getObject<T>(ref, signal).catch((error: ApiError) =>
    error.status?.reason === 'NotFound' ? undefined : Promise.reject(error),
  )

export async function listObjects<T>(resource: string, { namespace, ...selectors }: Selection, signal?: AbortSignal) {
  return (await request<{ items: T[] }>((await apiPath({ resource, namespace })) + query(selectors), { signal })).items
}

/** Sends a JSON merge patch, or a JSON patch if patch is an array. */
export const patchObject = async <T = KubeObject>(ref: Ref, patch: object, subresource = '') =>
  request<T>((await apiPath(ref, subresource)) + query({ fieldManager }), {
    method: 'PATCH',
    body: patch,
    headers: { 'Content-Type': `application/${Array.isArray(patch) ? 'json' : 'merge'}-patch+json` },
  })

/** Deletes an object, if it still has the given UID or resourceVersion. */
export const deleteObject = async (ref: Ref, preconditions: Preconditions) =>
  request((await apiPath(ref)) + query({ fieldManager }), {
    method: 'DELETE',
    body: { propagationPolicy: 'Background', preconditions },
  })

type WatchEvent<T> =
  { type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; object: T } | { type: 'ERROR'; object: Status }

/** Publishes the selected objects, sorted by name, at most ten times a second. */
async function watch<T extends KubeObject>(
  resource: string,
  { namespace, ...selectors }: Selection,
  publish: (objects: T[]) => void,
  signal: AbortSignal,
) {
  const objects = new Map<string, T>()
  const failed = new AbortController()
  let complete = false
  let timer: ReturnType<typeof setTimeout> | undefined
  const flush = () => {
    timer = undefined
    publish([...objects].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object))
  }
  const receive = (event: WatchEvent<T>) => {
    if (event.type === 'ERROR') return failed.abort(fromStatus(event.object))
    const key = `${event.object.metadata?.namespace}/${event.object.metadata?.name}`
    if (event.type === 'DELETED') objects.delete(key)
    else if (event.type !== 'BOOKMARK') objects.set(key, event.object)
    if (event.type !== 'BOOKMARK' && complete) timer ??= setTimeout(flush, 100)
    if (event.type === 'BOOKMARK' && !complete) {
      complete = true
      flush()
    }
  }
  const options = {
    watch: true,
    sendInitialEvents: true,
    allowWatchBookmarks: true,
    resourceVersionMatch: 'NotOlderThan',
  }
  const path = (await apiPath({ resource, namespace })) + query({ ...options, ...selectors })
  await stream({ path }, receive, AbortSignal.any([signal, failed.signal])).finally(() => clearTimeout(timer))
  failed.signal.throwIfAborted()
}

/** Watches a small set of objects, unless selection is null. For a list of any size, use ObjectTable. */
export const useObjects = <T extends KubeObject>(resource: string, selection: Selection | null): Remote<T[]> =>
  useRemote<T[]>(
    selection && [resource, selection],
    (publish, signal) => watch(resource, selection ?? {}, publish, signal),
    {
      refresh: 250,
    },
  )

/** Watches one object. The data is null while the object does not exist. */
export const useObject = <T extends KubeObject>(ref: Ref | null): Remote<T | null> =>
  useRemote<T | null>(
    ref && [ref.resource, ref.namespace, ref.name],
    async (publish, signal) => {
      if (!ref) return
      const selection = { namespace: ref.namespace, fieldSelector: named(ref.name) }
      try {
        await watch<T>(ref.resource, selection, (objects) => publish(objects[0] ?? null), signal)
      } catch (error) {
        // The user may be allowed to get the object but not to watch it, or the resource has no watch.
        if (!(error instanceof ApiError) || error.temporary) throw error
        publish((await findObject<T>(ref, signal)) ?? null)
        await sleep(5000, signal)
      }
    },
    { refresh: 250 },
  )
