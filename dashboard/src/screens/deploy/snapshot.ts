import type { Secret, Service } from 'kubernetes-types/core/v1'
import type { Ingress } from 'kubernetes-types/networking/v1'
import { toApiError } from '../../api/errors'
import { findObject, getObject, listObjects, type Ref } from '../../api/objects'
import { configurableResources, workloadKinds } from '../../lib/links'
import { nameOf, podTemplate, type Workload } from '../applications/workload'
import type { Routing } from './routing'
import { type SecretUse, workloadUses } from './sharing'
import { containerOf, containersOf, isOwnSecret, secretName, type Target } from './target'

/** An application as it was stored when the user began to edit it. */
export interface Snapshot {
  target: Target
  /** It is undefined for a CronJob, and if the user may not list Services and Ingresses. */
  routing?: Routing
}

const unlessDenied = (error: unknown) => (toApiError(error).code === 403 ? undefined : Promise.reject(error))

async function loadRouting(workload: Workload, signal: AbortSignal): Promise<Routing> {
  const selection = { namespace: workload.metadata?.namespace }
  const [services, ingresses] = await Promise.all([
    listObjects<Service>('services', selection, signal),
    listObjects<Ingress>('ingresses.networking.k8s.io', selection, signal),
  ])
  return {
    workload,
    services: services.map((item) => ({ ...item, apiVersion: 'v1', kind: 'Service' })),
    ingresses: ingresses.map((item) => ({ ...item, apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' })),
  }
}

/** Returns how the other workloads of the namespace use Secrets. It omits the kinds that the user may not list. */
async function loadForeignUses({ metadata }: Workload, signal: AbortSignal): Promise<SecretUse[]> {
  const lists = configurableResources.map(async (resource) => {
    const all = await listObjects<Workload>(resource, { namespace: metadata?.namespace }, signal).catch(unlessDenied)
    const others = all?.filter((other) => other.metadata?.uid !== metadata?.uid) ?? []
    return others.flatMap((other) => workloadUses(workloadKinds[resource] ?? resource, other))
  })
  return (await Promise.all(lists)).flat()
}

async function loadTarget(workload: Workload, container: string, signal: AbortSignal): Promise<Target> {
  const namespace = workload.metadata?.namespace
  const secrets = new Map<string, Secret>()
  const load = async (name: string) => {
    const secret = await findObject<Secret>({ resource: 'secrets', namespace, name }, signal).catch(unlessDenied)
    if (secret) secrets.set(name, secret)
    return secret
  }
  // The form adds nothing to a Secret that only happens to have the usual name.
  const ownName = async (usual: string, n = 1): Promise<string> => {
    const name = n > 1 ? `${usual}-${n}` : usual
    const secret = await load(name)
    return !secret || (isOwnSecret(secret) && !secret.immutable) ? name : ownName(usual, n + 1)
  }
  const { env = [], envFrom = [] } = containerOf({ workload, container })
  const used = [...env.map(({ valueFrom }) => valueFrom?.secretKeyRef), ...envFrom.map(({ secretRef }) => secretRef)]
  const [variablesSecret] = await Promise.all([
    ownName(secretName(nameOf(workload), container)),
    ...[...new Set(used.flatMap((reference) => reference?.name ?? []))].map(load),
  ])
  const foreignUses = secrets.size > 0 ? await loadForeignUses(workload, signal) : []
  return {
    workload,
    container,
    secrets: [...secrets.values()],
    foreignUses,
    variablesSecret,
  }
}

/** Loads an application. Without a container of the given name, it selects the default container. */
export async function loadSnapshot(ref: Ref, container: string, signal: AbortSignal): Promise<Snapshot> {
  const workload = await getObject<Workload>(ref, signal)
  const names = containersOf(workload).map(({ name }) => name)
  const preferred = podTemplate(workload).metadata?.annotations?.['kubectl.kubernetes.io/default-container'] ?? ''
  const selected = [container, preferred, ...names].find((name) => names.includes(name)) ?? ''
  const [target, routing] = await Promise.all([
    loadTarget(workload, selected, signal),
    workload.kind === 'CronJob' ? undefined : loadRouting(workload, signal).catch(unlessDenied),
  ])
  return { target, routing }
}
