import type { Container, EnvVar } from 'kubernetes-types/core/v1'
import { encodeBase64 } from '../../lib/format'
import { hidden } from '../../objects/secrets'
import { isVariableName, type Variables } from './dotenv'
import { literal, references, shown } from './literal'
import { podUses, type SecretUse } from './sharing'
import { containerOf, ensureSecret, findSecret, freeName, type Target } from './target'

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

/** Returns the variables that envFrom takes from Secrets, even if an entry of env overrides them. */
function bulkSources(target: Target): Map<string, Source> {
  const sources = new Map<string, Source>()
  for (const { prefix = '', secretRef } of containerOf(target).envFrom ?? []) {
    const secret = secretRef?.name ?? ''
    for (const key of Object.keys(findSecret(target, secret)?.data ?? {})) {
      sources.set(prefix + key, { secret, key, bulk: true })
    }
  }
  return sources
}

export function secretSources(target: Target): Map<string, Source> {
  const container = containerOf(target)
  const sources = bulkSources(target)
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

/** Names everything but the variable itself that reads a key. */
function otherUsers(target: Target, variable: string, { secret, key }: Source): string[] {
  const siblings = [...secretSources(target)].filter(([name]) => name !== variable)
  const uses: SecretUse[] = [
    ...siblings.map(([name, source]) => ({ ...source, user: `the variable ${name}` })),
    ...podUses(target.workload, target.container),
    ...target.foreignUses,
  ]
  return [...new Set(uses.filter((use) => use.secret === secret && (use.key ?? key) === key).map(({ user }) => user))]
}

/** Says why the form must not change or delete a variable's key, if there is a reason. */
function protection(target: Target, variable: string, source: Source): string | undefined {
  const users = otherUsers(target, variable, source)
  if (users.length > 0) return `its key in the Secret ${source.secret} is also used by ${users.join(', ')}`
  return findSecret(target, source.secret)?.immutable ? `the Secret ${source.secret} is immutable` : undefined
}

/** Returns the variables whose keys must be deleted. The key of a single reference stays, because a rollback needs it. */
const removedKeys = (target: Target, plain: Variables, secret: Variables) =>
  [...secretSources(target)].filter(([name, { bulk }]) => bulk && !plain.has(name) && !secret.has(name))

/** Says which variable cannot be removed, if there is one. */
export function removalError(target: Target, plain: Variables, secret: Variables): string | undefined {
  for (const [name, source] of removedKeys(target, plain, secret)) {
    const reason = protection(target, name, source)
    if (reason) return `The form cannot remove ${name}, because ${reason}. Select Discard to get the row back.`
  }
  return undefined
}

/** Describes the effects of setVariables that its diff does not make clear. */
export function variableWarnings(target: Target, plain: Variables, secret: Variables): string[] {
  const sources = secretSources(target)
  const copied = [...sources].flatMap(([name, source]) => {
    const reason = isChanged(target, source, secret.get(name)) && protection(target, name, source)
    return reason ? `${name} gets a dedicated key, because ${reason}. The old key keeps its value.` : []
  })
  const deleted = removedKeys(target, plain, secret).map(
    ([, source]) => `The key ${source.key} is permanently deleted from the Secret ${source.secret}.`,
  )
  const uncovered = [...bulkSources(target)]
    .filter(([name]) => !plain.has(name) && !secret.has(name))
    .filter(([name]) => plainVariables(target).has(name) || (sources.has(name) && !sources.get(name)?.bulk))
    .map(([name, source]) => `${name} stays set, because envFrom takes it from the Secret ${source.secret}.`)
  return [...copied, ...deleted, ...uncovered]
}

const isChanged = (target: Target, { secret, key }: Source, value = hidden) =>
  value !== hidden && findSecret(target, secret)?.data?.[key] !== encodeBase64(value)

/** A variable can refer only to those before it, so an entry keeps its place, and a new entry precedes its users. */
function setEntry(container: Container, entry: EnvVar) {
  const env = container.env ?? []
  const index = env.findLastIndex(({ name }) => name === entry.name)
  const firstUser = env.findIndex(({ value = '' }) => references(value).includes(`$(${entry.name})`))
  container.env = index < 0 ? env.toSpliced(firstUser < 0 ? env.length : firstUser, 0, entry) : env.with(index, entry)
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

/** Returns a place in the application's dedicated Secret that nothing else reads. */
function dedicatedPlace(target: Target, name: string): Source {
  const secret = target.variablesSecret
  const keys = Object.keys(findSecret(target, secret)?.data ?? {})
  const taken = keys.filter((key) => otherUsers(target, name, { secret, key }).length > 0)
  return { secret, key: freeName(name, taken) }
}

/**
 * Changes the target's variables. A secret variable whose value is the placeholder keeps its value. It returns whether
 * the data behind an unchanged reference has changed, which restarts no pod.
 */
export function setVariables(target: Target, plain: Variables, secret: Variables): boolean {
  const original = structuredClone(target)
  const sources = secretSources(original)
  const write = ({ secret, key }: Source, value: string | undefined) => {
    const object = ensureSecret(target, secret)
    const { [key]: _, ...others } = object.data ?? {}
    object.data = value === undefined ? others : { ...others, [key]: encodeBase64(value) }
  }

  setPlain(target, plain, secret)
  const removed = removedKeys(original, plain, secret)
  for (const [, source] of removed) write(source, undefined)
  let changedInPlace = removed.length > 0
  for (const [name, value] of secret) {
    const source = sources.get(name)
    if (source && !isChanged(original, source, value)) continue
    if (source && !protection(original, name, source)) {
      write(source, value)
      changedInPlace = true
      continue
    }
    const place = dedicatedPlace(target, name)
    write(place, value)
    setEntry(containerOf(target), { name, valueFrom: { secretKeyRef: { name: place.secret, key: place.key } } })
  }
  return changedInPlace
}
