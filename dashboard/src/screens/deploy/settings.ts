import type { Container } from 'kubernetes-types/core/v1'
import { parseQuantity } from '../../lib/format'
import { hidden } from '../../objects/secrets'
import { podTemplate, restartAnnotations } from '../applications/workload'
import { formatWords, parseWords, toWords } from './command'
import { formatDotenv, parseDotenv, readLines } from './dotenv'
import { containerOf, type Target } from './target'
import { plainVariables, secretSources, setVariables } from './variables'

/** These may hold passwords, so they are never in a URL, and are not trimmed. */
export const privateNames = ['command', 'args', 'env', 'secrets'] as const

export const settingNames = ['image', 'cpu', 'memory', ...privateNames] as const

/** The fields that describe a container, both of a new and of an existing application. */
export type Settings = Record<(typeof settingNames)[number], string>

export const noSettings = Object.fromEntries(settingNames.map((name) => [name, ''])) as Settings

/** Trims the fields that hold one word. */
export const trimmed = <T extends Settings>(typed: T) =>
  Object.fromEntries(
    Object.entries(typed).map(([key, value]) => [
      key,
      privateNames.some((name) => name === key) ? value : value.trim(),
    ]),
  ) as T

/** Keeps the fields that have a message. */
export const messages = <T extends object>(errors: T) =>
  Object.fromEntries(Object.entries(errors).filter(([, message]) => message)) as { [K in keyof T]?: string }

export function readSettings(target: Target): Settings {
  const { image = '', command, args, resources } = containerOf(target)
  return {
    ...noSettings,
    image,
    command: formatWords(command),
    args: formatWords(args),
    env: formatDotenv(plainVariables(target)),
    secrets: formatDotenv(new Map([...secretSources(target).keys()].map((name) => [name, hidden]))),
    cpu: resources?.limits?.cpu ?? '',
    memory: resources?.limits?.memory ?? '',
  }
}

function imageError(image: string) {
  if (!image) return 'Enter the image to run.'
  const reference = /^([\w.-]+(:\d+)?\/)?[a-z0-9][a-z0-9._/-]*(:\w[\w.-]*)?(@\w+:[0-9a-f]{32,})?$/
  return reference.test(image) ? '' : 'Enter an image such as nginx:1.29 or ghcr.io/example/shop:v2.'
}

function variableErrors(settings: Settings, stored: Settings) {
  const [plain, secret] = [parseDotenv(settings.env), parseDotenv(settings.secrets)]
  const [oldPlain, oldSecret] = [parseDotenv(stored.env).variables, parseDotenv(stored.secrets).variables]
  const names = [settings.env, settings.secrets].flatMap((text) =>
    readLines(text, 'container').flatMap(({ name }) => name ?? []),
  )
  const twice = names.find((name, index) => names.indexOf(name) < index)
  const placeholder = (variables: Map<string, string>, old: Map<string, string>) => {
    const [name] = [...variables].find(([name, value]) => value.includes(hidden) && old.get(name) !== value) ?? []
    return name && `Enter the value of ${name}.`
  }
  return {
    env: plain.error ?? placeholder(plain.variables, oldPlain),
    secrets:
      secret.error ??
      placeholder(secret.variables, oldSecret) ??
      (twice && `Two variables have the name ${twice}. Remove one of them.`),
  }
}

/** Returns a message for each field that is not valid. A field that keeps its stored value is always valid. */
export function checkSettings(settings: Settings, stored = noSettings): Partial<Settings> {
  const { image, command, args, cpu, memory } = settings
  const isNew = (key: keyof Settings) => settings[key] !== stored[key] && settings[key] !== ''
  return messages({
    image: (isNew('image') || !image) && imageError(image),
    command: parseWords(command).error,
    args: parseWords(args).error,
    ...variableErrors(settings, stored),
    cpu:
      isNew('cpu') &&
      !(/^[\d.]+m?$/.test(cpu) && parseQuantity(cpu) >= 0.001) &&
      'Enter cores such as 2 or 0.5, or millicores such as 500m.',
    memory:
      isNew('memory') &&
      !(/[MGT]i?$/.test(memory) && parseQuantity(memory) >= 1e6) &&
      'Enter a size with its unit, such as 512Mi or 2Gi.',
  })
}

/** A request must not exceed its limit, so a low limit lowers the request too. */
function setLimit(container: Container, resource: string, limit: string) {
  const { [resource]: _, ...others } = container.resources?.limits ?? {}
  container.resources = { ...container.resources, limits: limit ? { ...others, [resource]: limit } : others }
  const { requests } = container.resources
  if (requests && parseQuantity(requests[resource]) > parseQuantity(limit)) requests[resource] = limit
}

/** Returns a copy of the target with the settings. Only what differs from readSettings is written. */
export function configure(original: Target, settings: Settings): Target {
  const target = structuredClone(original)
  const container = containerOf(target)
  const stored = readSettings(original)
  const changed = <K extends keyof Settings>(...keys: K[]) => keys.filter((key) => settings[key] !== stored[key])

  if (settings.image !== stored.image) container.image = settings.image
  for (const key of changed('command', 'args')) container[key] = toWords(settings[key], container[key])
  for (const key of changed('cpu', 'memory')) setLimit(container, key, settings[key])
  const outdated = setVariables(target, parseDotenv(settings.env).variables, parseDotenv(settings.secrets).variables)
  if (outdated && target.workload.kind !== 'CronJob') {
    const template = podTemplate(target.workload)
    template.metadata = {
      ...template.metadata,
      annotations: { ...template.metadata?.annotations, ...restartAnnotations() },
    }
  }
  return target
}
