import { ApiError } from './errors'
import { request } from './http'
import { useLoad } from './remote'

/** A resource in its preferred version. */
export interface Resource {
  /** "plural" or "plural.group", as Muster's API and the dashboard's URLs name a resource. */
  id: string
  plural: string
  group: string
  apiVersion: string
  kind: string
  namespaced: boolean
  verbs: string[]
  shortNames: string[]
}

interface Discovery {
  items: {
    metadata: { name?: string }
    versions: {
      version: string
      resources?: {
        resource: string
        responseKind?: { kind: string }
        scope: string
        verbs: string[] | null
        shortNames?: string[]
      }[]
    }[]
  }[]
}

async function discover(): Promise<Map<string, Resource>> {
  const headers = { Accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' }
  const lists = await Promise.all(['/api', '/apis'].map((path) => request<Discovery>(path, { headers })))
  const found = new Map<string, Resource>()
  for (const { metadata, versions } of lists.flatMap((list) => list.items)) {
    const group = metadata.name ?? ''
    for (const { version, resources = [] } of versions) {
      for (const { resource: plural, responseKind, scope, verbs, shortNames = [] } of resources) {
        const id = group ? `${plural}.${group}` : plural
        if (found.has(id) || !responseKind?.kind) continue
        const apiVersion = group ? `${group}/${version}` : version
        const namespaced = scope === 'Namespaced'
        found.set(id, {
          id,
          plural,
          group,
          apiVersion,
          kind: responseKind.kind,
          namespaced,
          verbs: verbs ?? [],
          shortNames,
        })
      }
    }
  }
  return found
}

let cache: { resources: Promise<Map<string, Resource>>; time: number } | undefined

/** Returns all resources by ID, from a cache that is at most maxAge milliseconds old. */
export function resources(maxAge = 300_000): Promise<Map<string, Resource>> {
  if (!cache || Date.now() - cache.time > maxAge) {
    cache = { resources: discover(), time: Date.now() }
    cache.resources.catch(() => {
      cache = undefined
    })
  }
  return cache.resources
}

/** Finds a resource, also if its CRD is new. */
export async function findResource(id: string): Promise<Resource> {
  const resource = (await resources()).get(id) ?? (await resources(5000)).get(id)
  if (!resource) throw new ApiError(404, `The cluster has no resource named ${id}.`)
  return resource
}

export const useResources = () => useLoad('resources', () => resources(30_000))

export const useResource = (id: string) => useLoad(id, () => findResource(id))
