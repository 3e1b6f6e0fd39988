import { type Fields, isFields } from './manifests'

export function equal(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((value, i) => equal(value, b[i]))
  return isFields(a) && isFields(b) ? keysOf(a, b).every((key) => equal(own(a, key), own(b, key))) : a === b
}

const keysOf = (...all: Fields[]) => [...new Set(all.flatMap(Object.keys))]

const own = (fields: Fields, key: string) => (Object.hasOwn(fields, key) ? fields[key] : undefined)

/** Indexes a list whose items have unique names, such as containers. */
function byName(list: unknown) {
  if (!Array.isArray(list) || !list.every((value) => typeof value?.name === 'string')) return undefined
  const named = new Map<string, unknown>(list.map((value) => [value.name, value]))
  return named.size === list.length ? named : undefined
}

/**
 * Order matters among variables and init containers. It comes from the side that has moved items, and each other item
 * follows its predecessor.
 */
function mergeOrder(old: string[], mine: string[], theirs: string[]): string[] {
  const within = (names: string[], others: string[]) => names.filter((name) => others.includes(name))
  const [first, second] = equal(within(old, mine), within(mine, old)) ? [theirs, mine] : [mine, theirs]
  const order = [...first]
  let next = 0
  for (const name of second) {
    if (!order.includes(name)) order.splice(next, 0, name)
    next = order.indexOf(name) + 1
  }
  return order
}

/** A field that both sides have changed. */
export interface Conflict {
  path: string
  mine: unknown
  theirs: unknown
}

/** Applies the changes between base and mine to theirs. In a conflict, mine wins. */
export function merge<T>(base: T, mine: T, theirs: T): { merged: T; conflicts: Conflict[] } {
  const conflicts: Conflict[] = []
  const walk = (base: unknown, mine: unknown, theirs: unknown, path: string): unknown => {
    if (equal(base, mine)) return theirs
    if (equal(base, theirs) || equal(mine, theirs)) return mine
    if (isFields(mine) && isFields(theirs)) {
      const old = isFields(base) ? base : {}
      const field = (key: string) => walk(own(old, key), own(mine, key), own(theirs, key), `${path}.${key}`)
      return Object.fromEntries(keysOf(mine, theirs).map((key) => [key, field(key)]))
    }
    const [old, my, their] = [base ?? [], mine, theirs].map(byName)
    if (old && my && their) {
      return mergeOrder([...old.keys()], [...my.keys()], [...their.keys()])
        .map((name) => walk(old.get(name), my.get(name), their.get(name), `${path}[${name}]`))
        .filter((value) => value !== undefined)
    }
    conflicts.push({ path: path.slice(1), mine, theirs })
    return mine
  }
  return { merged: walk(base, mine, theirs, '') as T, conflicts }
}

/** Returns the JSON patch that turns before into after. */
export function jsonPatch(before: unknown, after: unknown, path = ''): object[] {
  if (equal(before, after)) return []
  if (after === undefined) return [{ op: 'remove', path }]
  if (Array.isArray(before) && Array.isArray(after) && before.length === after.length) {
    return after.flatMap((value, i) => jsonPatch(before[i], value, `${path}/${i}`))
  }
  if (!isFields(before) || !isFields(after))
    return [{ op: before === undefined ? 'add' : 'replace', path, value: after }]
  return keysOf(before, after).flatMap((key) =>
    jsonPatch(own(before, key), own(after, key), `${path}/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`),
  )
}
