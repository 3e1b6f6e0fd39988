import type { Container, EnvVar } from 'kubernetes-types/core/v1'
import { encodeBase64 } from '../../lib/format'
import { hidden } from '../../objects/secrets'
import { isVariableName, type Variables } from './dotenv'
import { literal, references, shown } from './literal'
import { containerOf, ensureSecret, findSecret, type Target } from './target'

/** Where a secret variable is stored. */
interface Source {
  secret: string
  key: string
  /** Whether envFrom sets the variable, so that only deleting the key removes the variable. */
  bulk?: boolean
}

/** Of several entries with one name, the last applies. */
const entries = ({ env = [] }: Container) => [...new Map(env.map((entry) => [entry.name, entry])).values()]

const isPlain = ({ name, valueFrom }: EnvVar) => isVariableName(name) && !valueFrom

export function plainVariables(target: Target): Variables {
  const plain = entries(containerOf(target)).filter(isPlain)
  return new Map(plain.map(({ name, value = '' }) => [name, shown(value)]))
}

export function secretSources(target: Target): Map<string, Source> {
  const container = containerOf(target)
  const sources = new Map<string, Source>()
  for (const { prefix = '', secretRef } of container.envFrom ?? []) {
    const secret = secretRef?.name ?? ''
    for (const key of Object.keys(findSecret(target, secret)?.data ?? {})) {
      sources.set(prefix + key, { secret, key, bulk: true })
    }
  }
  for (const { name, valueFrom } of entries(container)) {
    const { name: secret, key = '' } = valueFrom?.secretKeyRef ?? {}
    if (secret) sources.set(name, { secret, key })
    else sources.delete(name)
  }
  return new Map([...sources].filter(([name]) => isVariableName(name)))
}

/** Names the variables and their sources that the form does not show. */
export function otherVariables(target: Target): string[] {
  const container = containerOf(target)
  const secret = secretSources(target)
  const single = entries(container).filter((entry) => !isPlain(entry) && !secret.has(entry.name))
  const bulk = (container.envFrom ?? []).flatMap(({ configMapRef, secretRef }) => {
    if (configMapRef) return `the keys of the ConfigMap ${configMapRef.name}`
    return findSecret(target, secretRef?.name ?? '') ? [] : `the keys of the Secret ${secretRef?.name}`
  })
  return [...single.map(({ name }) => name), ...bulk]
}

/** Replaces an entry in its place, because a variable can refer only to those before it. */
function setEntry(container: Container, entry: EnvVar) {
  const env = container.env ?? []
  const index = env.findLastIndex(({ name }) => name === entry.name)
  container.env = index < 0 ? [...env, entry] : env.with(index, entry)
}

/** Changes the target's plain variables, and removes the variables that are in neither list. */
function setPlain(target: Target, plain: Variables, secret: Variables) {
  const container = containerOf(target)
  const before = plainVariables(target)
  const known = new Set([...before.keys(), ...secretSources(target).keys()])
  container.env &&= container.env.filter(({ name }) => !known.has(name) || plain.has(name) || secret.has(name))
  for (const [name, value] of plain) {
    if (before.get(name) === value) continue
    const stored = container.env?.findLast((entry) => entry.name === name)?.value ?? ''
    setEntry(container, { name, value: literal(value, references(stored)) })
  }
}

/**
 * Changes the target's variables. A secret variable whose value is the placeholder keeps its value. It returns whether
 * the data behind an unchanged reference has changed, which restarts no pod.
 */
export function setVariables(target: Target, plain: Variables, secret: Variables): boolean {
  const sources = secretSources(target)
  let changedInPlace = false
  const write = ({ secret, key }: Source, value: string | undefined) => {
    const object = ensureSecret(target, secret)
    const data = new Map(Object.entries(object.data ?? {}))
    const changed = data.get(key) !== value
    if (value === undefined) data.delete(key)
    else data.set(key, value)
    object.data = Object.fromEntries(data)
    return changed
  }
  const isWritable = (source: Source) =>
    !findSecret(target, source.secret)?.immutable &&
    [...sources.values()].every(
      (other) => other === source || other.secret !== source.secret || other.key !== source.key,
    )

  setPlain(target, plain, secret)
  for (const [name, source] of sources) {
    // The key of a single reference stays, because the running pods and a rollback need it.
    if (source.bulk && !secret.has(name) && write(source, undefined)) changedInPlace = true
  }
  for (const [name, value] of secret) {
    const source = sources.get(name)
    if (source && value === hidden) continue
    const inPlace = source && isWritable(source)
    const place = inPlace ? source : { secret: target.variablesSecret, key: name }
    if (write(place, encodeBase64(value)) && source?.secret === place.secret) changedInPlace = true
    if (!inPlace)
      setEntry(containerOf(target), { name, valueFrom: { secretKeyRef: { name: place.secret, key: name } } })
  }
  return changedInPlace
}
