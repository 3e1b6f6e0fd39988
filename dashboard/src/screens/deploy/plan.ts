import type { KubeObject } from '../../api/objects'
import { declaredPart } from '../../objects/yaml'
import { nameOf, podTemplate, stopsForRollout, type Workload } from '../applications/workload'
import { equal } from '../edit/merge'
import type { Edit } from '../edit/save'
import { parseDotenv } from './dotenv'
import { domainsOf, readSite, route } from './routing'
import { checkSettings, configure, readSettings, type Settings, trimmed } from './settings'
import { checkSite, completeSite, type Site } from './site'
import type { Snapshot } from './snapshot'
import { containerOf, type Target } from './target'
import { removalError, variableWarnings } from './variables'

/** The fields of the form for an existing application. */
export type Values = Settings & Site

export interface Plan {
  edits: Edit[]
  deletions: Edit[]
  warnings: string[]
}

const noSite: Site = { domain: '', port: '', https: '', issuer: '' }

export const readValues = ({ target, routing }: Snapshot): Values => ({
  ...readSettings(target),
  ...(routing ? readSite(routing) : noSite),
})

export function completeValues(typed: Values): Values {
  const values = trimmed(typed)
  return { ...values, ...completeSite(values) }
}

const variablesOf = ({ env, secrets }: Values) => [parseDotenv(env).variables, parseDotenv(secrets).variables] as const

export function checkValues(values: Values, stored: Values, { target, routing }: Snapshot): Partial<Values> {
  const site = Object.entries(checkSite(values)).filter(
    ([key]) => values[key as keyof Site] !== stored[key as keyof Site],
  )
  const secrets = removalError(target, ...variablesOf(values))
  const repeated = values.domain !== stored.domain && routing && domainsOf(routing).includes(values.domain)
  return {
    ...(secrets && { secrets }),
    ...(repeated && { domain: 'The application already has this domain.' }),
    ...checkSettings(values, stored),
    ...(values.domain && Object.fromEntries(site)),
  }
}

const resources: Record<string, string> = {
  Secret: 'secrets',
  Service: 'services',
  Ingress: 'ingresses.networking.k8s.io',
}

/** Says when a changed pod template does not simply roll out. */
function rolloutWarning(workload: Workload) {
  const { spec } = workload
  if (spec?.paused) return 'The rollout is paused, so the pods get the change only when you resume it.'
  if (spec?.updateStrategy?.type === 'OnDelete') {
    return 'The update strategy is OnDelete, so each pod gets the change only when you delete it.'
  }
  const partition = spec?.updateStrategy?.rollingUpdate?.partition
  if (partition) return `The rollout has a partition, so only the pods from ordinal ${partition} get the change.`
  return stopsForRollout(workload) && `${nameOf(workload)} is unavailable until its first new pod is ready.`
}

/** Kubernetes uses a limit as the request if there is none, which surprises anyone who only wants a ceiling. */
function requestWarnings(target: Target, values: Values) {
  const { limits, requests } = containerOf(target).resources ?? {}
  const added = (['cpu', 'memory'] as const).filter((key) => values[key] && !limits?.[key] && !requests?.[key])
  return added.map(
    (key) => `The container has no ${key} request, so each pod reserves its limit of ${values[key]} on its node.`,
  )
}

/** Returns the objects that completed values change. resource is that of the workload. */
export function plan(resource: string, { target, routing }: Snapshot, values: Values): Plan {
  const { workload, secrets } = configure(target, values)
  const site = routing && route(routing, values)
  const stored = [target.workload, ...target.secrets, ...(routing?.ingresses ?? [])]
  const toEdit = (mine: KubeObject): Edit => ({
    ref: { resource: resources[mine.kind ?? ''] ?? resource, namespace: mine.metadata?.namespace, name: nameOf(mine) },
    base: stored.find((object) => object.kind === mine.kind && nameOf(object) === nameOf(mine)),
    mine: declaredPart(mine),
  })
  const edits = [workload, ...secrets, ...(site?.written ?? [])]
    .map(toEdit)
    .filter(({ base, mine }) => !equal(base && declaredPart(base), mine))
  const rollsOut = !equal(podTemplate(workload), podTemplate(target.workload))
  const overwritten = edits.filter(({ base }) => base?.kind === 'Secret')
  const warnings = [
    rollsOut && rolloutWarning(workload),
    ...requestWarnings(target, values),
    ...variableWarnings(target, ...variablesOf(values)),
    ...overwritten.map(({ ref }) => `Undo and Roll back cannot restore the values of the Secret ${ref.name}.`),
    ...(site?.warnings ?? []),
  ]
  return {
    edits,
    deletions: site?.deleted.map(toEdit) ?? [],
    warnings: warnings.flatMap((text) => text || []),
  }
}
