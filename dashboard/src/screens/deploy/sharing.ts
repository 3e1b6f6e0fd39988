import type { Container } from 'kubernetes-types/core/v1'
import { nameOf, podTemplate, type Workload } from '../applications/workload'

/** A reference to one key of a Secret, or without a key, to all keys. */
export interface SecretUse {
  /** Names the workload, container or volume in a sentence. */
  user: string
  secret: string | undefined
  key?: string
}

function containerUses({ name, env = [], envFrom = [] }: Container): SecretUse[] {
  const user = `the container ${name}`
  const single = env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef ?? [])
  const bulk = envFrom.flatMap(({ secretRef }) => secretRef ?? [])
  return [
    ...single.map(({ name, key }) => ({ user, secret: name, key })),
    ...bulk.map(({ name }) => ({ user, secret: name })),
  ]
}

/** Returns how a workload's volumes and containers use Secrets, except for one container. */
export function podUses(workload: Workload, except?: string): SecretUse[] {
  const { volumes = [], containers = [], initContainers = [] } = podTemplate(workload).spec ?? {}
  const mounted = volumes.flatMap(({ name, secret, projected }) => {
    const sources = projected?.sources?.flatMap((source) => source.secret ?? []) ?? []
    if (secret) sources.push({ name: secret.secretName, items: secret.items })
    const user = `the volume ${name}`
    return sources.flatMap(({ name: secret, items }): SecretUse[] =>
      items?.length ? items.map(({ key }) => ({ user, secret, key })) : [{ user, secret }],
    )
  })
  return [
    ...[...containers, ...initContainers].filter(({ name }) => name !== except).flatMap(containerUses),
    ...mounted,
  ]
}

/** Returns how another workload uses Secrets. */
export const workloadUses = (kind: string, workload: Workload): SecretUse[] =>
  podUses(workload).map((use) => ({ ...use, user: `the ${kind} ${nameOf(workload)}` }))
