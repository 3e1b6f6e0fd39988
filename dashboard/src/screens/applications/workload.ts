import type { ControllerRevision, DeploymentSpec, ReplicaSet, StatefulSetSpec } from 'kubernetes-types/apps/v1'
import type { CronJobSpec, Job } from 'kubernetes-types/batch/v1'
import type { PodTemplateSpec, Service } from 'kubernetes-types/core/v1'
import type { Condition, LabelSelector } from 'kubernetes-types/meta/v1'
import type { Ingress } from 'kubernetes-types/networking/v1'
import type { view } from '../../api/messages'
import type { KubeObject } from '../../api/objects'
import { parseState, type RolloutState } from './rollout'

/** A Deployment, StatefulSet, DaemonSet, CronJob or Job, with the fields of any of them. */
export interface Workload extends KubeObject {
  spec?: Partial<DeploymentSpec & StatefulSetSpec & CronJobSpec> & { completions?: number }
  status?: {
    readyReplicas?: number
    numberReady?: number
    desiredNumberScheduled?: number
    succeeded?: number
    lastScheduleTime?: string
  }
}

export const nameOf = (object: KubeObject) => object.metadata?.name ?? ''

export const podTemplate = ({ spec }: Workload): PodTemplateSpec =>
  spec?.jobTemplate?.spec?.template ?? spec?.template ?? {}

/** Setting these on a pod template replaces the pods, as `kubectl rollout restart` does. */
export const restartAnnotations = () => ({ 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() })

/** Whether a workload has no ready pod for a part of each rollout. */
export const stopsForRollout = ({ kind, spec }: Workload) =>
  spec?.strategy?.type === 'Recreate' || (kind === 'StatefulSet' && spec?.replicas === 1)

/** Returns the images without their registries and paths. */
export const images = ({ spec }: PodTemplateSpec) =>
  [
    ...new Set(spec?.containers.map(({ image = '' }) => image.replace(/^.*\//, '').replace(/(@sha256:.{8}).*/, '$1'))),
  ].join(', ')

export function selectorText({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string {
  const expressions = matchExpressions.map(({ key, operator, values = [] }) =>
    operator === 'Exists'
      ? key
      : operator === 'DoesNotExist'
        ? `!${key}`
        : `${key} ${operator.toLowerCase()} (${values})`,
  )
  return [...Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`), ...expressions].join(',')
}

/** Returns the objects that a workload controls, newest first. */
export const controlledBy = <T extends KubeObject>(workload: Workload, objects: T[] = []) =>
  objects
    .filter(({ metadata }) => metadata?.ownerReferences?.some(({ uid }) => uid === workload.metadata?.uid))
    .sort((a, b) => (b.metadata?.creationTimestamp ?? '').localeCompare(a.metadata?.creationTimestamp ?? ''))

/** Whether a Service selects the workload's pods. */
export function selects({ spec }: Service, workload: Workload): boolean {
  const selector = Object.entries(spec?.selector ?? {})
  const labels = podTemplate(workload).metadata?.labels
  return selector.length > 0 && selector.every(([key, value]) => labels?.[key] === value)
}

/** An Ingress or a Gateway API route that leads to the workload. */
export interface Route {
  resource: string
  kind: string
  name: string
  hosts: string[]
  services: string[]
  /** Whether no Gateway has accepted the route. */
  unattached?: boolean
}

export function ingressRoute(ingress: Ingress, services: string[]): Route {
  const { rules = [], defaultBackend } = ingress.spec ?? {}
  const targets = [
    { host: undefined, service: defaultBackend?.service?.name },
    ...rules.flatMap(
      ({ host, http }) => http?.paths.map(({ backend }) => ({ host, service: backend.service?.name })) ?? [],
    ),
  ].filter(({ service }) => services.includes(service ?? ''))
  return {
    resource: 'ingresses.networking.k8s.io',
    kind: 'Ingress',
    name: nameOf(ingress),
    hosts: [...new Set(targets.flatMap(({ host }) => host ?? []))],
    services: services.filter((name) => targets.some(({ service }) => service === name)),
  }
}

export interface GatewayRoute extends KubeObject {
  spec?: { hostnames?: string[]; rules?: { backendRefs?: { kind?: string; namespace?: string; name: string }[] }[] }
  status?: { parents?: { conditions?: Pick<Condition, 'type' | 'status'>[] }[] }
}

export function gatewayRoute(route: GatewayRoute, services: string[]): Route {
  const backends = (route.spec?.rules ?? [])
    .flatMap((rule) => rule.backendRefs ?? [])
    .filter(
      ({ kind = 'Service', namespace }) =>
        kind === 'Service' && (!namespace || namespace === route.metadata?.namespace),
    )
  return {
    resource: `${route.kind?.toLowerCase()}s.gateway.networking.k8s.io`,
    kind: route.kind ?? '',
    name: nameOf(route),
    hosts: route.spec?.hostnames ?? [],
    services: services.filter((service) => backends.some(({ name }) => name === service)),
    unattached: !route.status?.parents?.some(({ conditions }) =>
      conditions?.some(({ type, status }) => type === 'Accepted' && status === 'True'),
    ),
  }
}

/** A PersistentVolumeClaim, ConfigMap or Secret that the pods use. */
export interface Mount {
  resource: string
  kind: string
  name: string
  optional?: boolean
}

/** Returns the volumes and configuration of the pods. Of a StatefulSet's claims, it returns those of the given pods. */
export function mounts(workload: Workload, pods: string[]): Mount[] {
  const { volumes = [], containers = [], initContainers = [] } = podTemplate(workload).spec ?? {}
  const all = [...initContainers, ...containers]
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? [])
  const envFrom = all.flatMap((container) => container.envFrom ?? [])
  const env = all.flatMap((container) => container.env ?? []).map(({ valueFrom }) => valueFrom)
  const of = (kind: string, references: (Partial<Mount> | undefined)[]): Mount[] =>
    references.flatMap((reference) => {
      const { name, optional } = reference ?? {}
      return name ? { resource: `${kind.toLowerCase()}s`, kind, name, optional } : []
    })
  const templates = workload.spec?.volumeClaimTemplates ?? []
  const found = [
    ...of('PersistentVolumeClaim', [
      ...pods.flatMap((pod) => templates.map((template) => ({ name: `${nameOf(template)}-${pod}` }))),
      ...volumes.map(({ persistentVolumeClaim }) => ({ name: persistentVolumeClaim?.claimName })),
    ]),
    ...of('ConfigMap', [
      ...[...volumes, ...sources].map(({ configMap }) => configMap),
      ...envFrom.map(({ configMapRef }) => configMapRef),
      ...env.map((from) => from?.configMapKeyRef),
    ]),
    ...of('Secret', [
      ...volumes.map(({ secret }) => ({ ...secret, name: secret?.secretName })),
      ...sources.map(({ secret }) => secret),
      ...envFrom.map(({ secretRef }) => secretRef),
      ...env.map((from) => from?.secretKeyRef),
    ]),
  ]
  return [...new Map(found.map((mount) => [`${mount.kind}/${mount.name}`, mount])).values()]
}

export interface Revision {
  name: string
  number: number
  /** When the template was first rolled out. A rollback reuses the revision's object. */
  created: string
  cause: string
  template: PodTemplateSpec
  rollout?: RolloutState
}

export function toRevision(object: ReplicaSet & Partial<Pick<ControllerRevision, 'revision' | 'data'>>): Revision {
  const { annotations = {}, creationTimestamp: created = '' } = object.metadata ?? {}
  const stored = (object.data as Workload | undefined)?.spec?.template ?? object.spec?.template
  const { $patch: _patch, ...template }: PodTemplateSpec & { $patch?: string } = structuredClone(stored ?? {})
  if (object.spec) delete template.metadata?.labels?.['pod-template-hash']
  const number = Number(object.revision ?? annotations['deployment.kubernetes.io/revision'] ?? 0)
  return {
    name: nameOf(object),
    rollout: parseState(annotations['muster.io/rollout-state']),
    number,
    created,
    cause: annotations['kubernetes.io/change-cause'] ?? '',
    template,
  }
}

export function jobState({ spec, status }: Job): [view.Health, string] {
  const ended = status?.conditions?.find(({ type, status }) => status === 'True' && /^(Complete|Failed)$/.test(type))
  if (ended) return ended.type === 'Failed' ? ['HEALTH_FAILING', 'Failed'] : ['HEALTH_HEALTHY', 'Complete']
  return spec?.suspend ? ['HEALTH_INACTIVE', 'Suspended'] : ['HEALTH_PROGRESSING', 'Running']
}

/**
 * Returns a Job that runs a CronJob now. Logs and metrics belong to the CronJob if the name ends in a recent time
 * in minutes. The leading zero leaves the name of the scheduled run free.
 */
export function manualJob(cronJob: Workload, jobs: Job[], now: number): Job {
  const { name = '', uid = '' } = cronJob.metadata ?? {}
  const { metadata, spec } = cronJob.spec?.jobTemplate ?? {}
  let minutes = Math.floor(now / 60_000)
  while (jobs.map(nameOf).includes(`${name}-0${minutes}`)) minutes--
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      name: `${name}-0${minutes}`,
      labels: metadata?.labels,
      annotations: { ...metadata?.annotations, 'cronjob.kubernetes.io/instantiate': 'manual' },
      ownerReferences: [{ apiVersion: 'batch/v1', kind: 'CronJob', name, uid, controller: true }],
    },
    spec,
  }
}

/** Puts the most common cron schedules into words, and returns all others unchanged. */
export function describeSchedule(schedule: string): string {
  const [, minute = '', hour = ''] = /^(\S+) (\S+) \* \* \*$/.exec(schedule) ?? []
  const [, every] = /^\*\/(\d+)$/.exec(minute) ?? []
  if (hour === '*' && minute === '*') return 'Every minute'
  if (hour === '*' && Number(every) > 1 && 60 % Number(every) === 0) return `Every ${every} minutes`
  if (!/^\d+$/.test(minute)) return schedule
  if (hour === '*') return `Hourly at minute ${minute}`
  return /^\d+$/.test(hour) ? `Daily at ${hour.padStart(2, '0')}:${minute.padStart(2, '0')}` : schedule
}
