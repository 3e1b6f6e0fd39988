import type { history } from '../api/messages'
import type { KubeObject } from '../api/objects'
import { decodeBase64 } from '../lib/format'
import { parseJson } from '../lib/json'
import { withoutSecretValues } from './secrets'
import { declaredPart } from './yaml'

/** Decodes an object of the history. The keys of a Secret are kept, and those in changed are marked. */
export function parseObject(encoded: string, changed: string[] = []): KubeObject | undefined {
  if (!encoded) return undefined
  return withoutSecretValues(parseJson(decodeBase64(encoded)), (key) => changed.includes(key))
}

const isTree = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

const brief = (value: unknown) => {
  const text = String(value)
  return isTree(value) || text.length > 80 || text.includes('\n') ? undefined : text || '""'
}

/** Describes each differing field, such as "image: web:1 → web:2". An item of a list goes by its name. */
function* differences(before: unknown, after: unknown, label: string): Generator<string> {
  if (before === after) return
  if ((isTree(before) || isTree(after)) && isTree(before ?? {}) && isTree(after ?? {})) {
    const [a, b] = [byName(before), byName(after)]
    for (const key of new Set([...a.keys(), ...b.keys()])) {
      const item = Array.isArray(before ?? after)
      if (item && !(a.has(key) && b.has(key))) yield `${label}: ${b.has(key) ? 'added' : 'removed'} ${key}`
      else if (key === 'kubectl.kubernetes.io/restartedAt' && b.has(key) && a.get(key) !== b.get(key)) yield 'restarted'
      else yield* differences(a.get(key), b.get(key), key === 'value' || (item && /^item \d/.test(key)) ? label : key)
    }
    return
  }
  const [from, to] = [brief(before ?? 'none'), brief(after ?? 'none')]
  const repository = label === 'image' && /^.*\//.exec(from ?? '')?.[0]
  if (repository && to?.startsWith(repository))
    yield `image: ${from?.slice(repository.length)} → ${to.slice(repository.length)}`
  else yield from && to ? `${label}: ${from} → ${to}` : `${label} changed`
}

function byName(tree: unknown): Map<string, unknown> {
  if (!Array.isArray(tree)) return new Map(Object.entries(tree ?? {}))
  const named = new Map(tree.map((item) => [item?.name, item]))
  if (named.size === tree.length && [...named.keys()].every((name) => typeof name === 'string')) return named
  return new Map(tree.map((item, i) => [`item ${i + 1}`, item]))
}

/** Describes an update in one line. It is empty for other actions. */
export function summarize({ action, before, after, changedKeys }: history.Entry): string {
  if (action !== 'ACTION_UPDATE') return ''
  if (changedKeys.length > 0) return `changed keys: ${changedKeys.join(', ')}`
  const [a, b] = [parseObject(before), parseObject(after)]
  if (!a || !b) return ''
  const all = [...differences(declaredPart(a), declaredPart(b), '')]
  return [...all.slice(0, 3), ...(all.length > 3 ? [`and ${all.length - 3} more`] : [])].join(', ')
}

/** Names the commit behind a change. */
export function describeCommit({ source, commit, imageUpdate }: history.GitOrigin): string {
  return `${imageUpdate ? 'Image update at commit' : 'Commit'} ${commit.slice(0, 7)} of ${source}`
}

/** Joins the parts of changes that several pages or queries have returned. The newest change is first. */
export function mergeChanges(parts: history.Change[]): history.Change[] {
  const byId = new Map<string, history.Change[]>()
  for (const part of parts) byId.set(part.id, [...(byId.get(part.id) ?? []), part])
  return [...byId.values()]
    .map((group) => {
      const entries = new Map(group.flatMap((part) => part.entries).map((e) => [`${e.revision}/${e.uid}`, e]))
      const ordered = [...entries.values()].sort((a, b) => Number(a.revision) - Number(b.revision))
      return { ...(group[0] as history.Change), entries: ordered }
    })
    .sort((a, b) => Number(b.id) - Number(a.id))
}
