import { Store } from '../lib/store'
import { mergeChanges } from '../objects/history'
import { ApiError } from './errors'
import { type RequestOf, rpc } from './http'
import type { history } from './messages'
import { resolveRange, type TimeRange } from './metrics'
import { allowed, describeDenial, type Permission } from './permissions'

export type ChangeQuery = RequestOf<'muster.history.v1.HistoryService/ListChanges'> & {
  /** Selects, in the browser, the changes that have such an entry. */
  only?(entry: history.Entry): boolean
}

export interface Changes {
  changes: history.Change[]
  gaps: history.Gap[]
  /** Whether older changes may match too. */
  more: boolean
}

/** Counts the undos of this tab, so that lists of changes can reload. */
export const undos = new Store(0)

/** No default role but cluster-admin has this permission. */
export const readHistory = (namespace: string): Permission => ({
  verb: 'list',
  resource: 'history.muster.io',
  namespace,
})

/** Returns the fields that limit a query of the history to a range. */
export function during(range: TimeRange | undefined): { since?: string; until?: string } {
  if (!range) return {}
  const { start, end } = resolveRange(range)
  const time = (seconds: number) => new Date(seconds * 1000).toISOString()
  return { since: time(start), until: 'end' in range ? time(end) : undefined }
}

/**
 * Loads the newest changes with their objects. For a user who may not read the history of the whole cluster, an empty
 * namespace selects up to ten of the user's namespaces.
 */
export async function listChanges(query: ChangeQuery, limit: number, signal: AbortSignal): Promise<Changes> {
  const permission = readHistory(query.namespace ?? '')
  if (await allowed(permission)) return readPages(query, limit, signal)
  const names = query.namespace ? [] : (await rpc('muster.view.v1.ViewService/ListNamespaces', {}, signal)).names
  const results = await Promise.all(
    names
      .slice(0, 10)
      .map(async (namespace) =>
        (await allowed(readHistory(namespace))) ? [await readPages({ ...query, namespace }, limit, signal)] : [],
      ),
  )
  const lists = results.flat()
  if (lists.length === 0) throw new ApiError(403, describeDenial(permission))
  const changes = mergeChanges(lists.flatMap((list) => list.changes))
  return {
    changes: changes.slice(0, limit),
    gaps: lists.flatMap((list) => list.gaps),
    more: names.length > 10 || changes.length > limit || lists.some((list) => list.more),
  }
}

/** A page may be short, so this reads up to five. */
async function readPages({ only, ...query }: ChangeQuery, limit: number, signal: AbortSignal): Promise<Changes> {
  let result: Changes = { changes: [], gaps: [], more: true }
  let pageToken = ''
  for (let page = 0; page < 5 && result.more && result.changes.length < limit; page++) {
    const request = { ...query, withObjects: true, limit: limit - result.changes.length, pageToken }
    const { changes, gaps, nextPageToken } = await rpc('muster.history.v1.HistoryService/ListChanges', request, signal)
    pageToken = nextPageToken
    const selected = only ? changes.filter(({ entries }) => entries.some(only)) : changes
    result = {
      changes: mergeChanges([...result.changes, ...selected]),
      gaps: page ? result.gaps : gaps,
      more: !!pageToken,
    }
  }
  return result
}
