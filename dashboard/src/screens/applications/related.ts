import type { ReplicaSet } from 'kubernetes-types/apps/v1'
import type { HorizontalPodAutoscaler } from 'kubernetes-types/autoscaling/v2'
import type { Job } from 'kubernetes-types/batch/v1'
import type { Service } from 'kubernetes-types/core/v1'
import type { Ingress } from 'kubernetes-types/networking/v1'
import type { view } from '../../api/messages'
import { type Ref, useObjects } from '../../api/objects'
import { useProblems, useProject, useRow, useTable } from '../../api/views'
import {
  controlledBy,
  type GatewayRoute,
  gatewayRoute,
  ingressRoute,
  mounts,
  nameOf,
  selectorText,
  selects,
  toRevision,
  type Workload,
} from './workload'

export const autoscalers = 'horizontalpodautoscalers.autoscaling'

/** The number of boxes in a column of the topology. */
export const columnSize = 4
const podLimit = 6

export const same = (a: Ref | undefined, b: Ref) => a?.resource === b.resource && a.name === b.name

/** Follows the revisions of a Deployment, StatefulSet or DaemonSet. The current revision is first. */
export function useRevisions(workload: Workload) {
  const { kind = '', metadata, spec } = workload
  const remote = useObjects<ReplicaSet>(
    kind === 'Deployment' ? 'replicasets.apps' : 'controllerrevisions.apps',
    !kind || kind.endsWith('Job')
      ? null
      : { namespace: metadata?.namespace, labelSelector: selectorText(spec?.selector ?? {}) },
  )
  const revisions = controlledBy(workload, remote.data).map(toRevision)
  return { ...remote, data: remote.data && revisions.sort((a, b) => b.number - a.number) }
}

/** Follows everything that belongs to a workload. What the user may not list is omitted. */
export function useApplication(ref: Required<Ref>, workload: Workload) {
  const { namespace } = ref
  const { kind = '', spec } = workload

  const allServices = useObjects<Service>('services', { namespace })
  const reported = useProblems(namespace).data
  const allProblems = reported?.problems ?? []
  // A broken Service with the workload's name probably has a mistake in its selector.
  const namesake =
    allProblems.some(({ subject }) => same(subject, { resource: 'services', name: ref.name })) && ref.name
  const services =
    allServices.data?.filter((service) => selects(service, workload) || nameOf(service) === namesake) ?? []
  const names = services.map(nameOf)
  const routed = names.length > 0 ? { namespace } : null
  const ingresses = useObjects<Ingress>('ingresses.networking.k8s.io', routed)
  const http = useObjects<GatewayRoute>('httproutes.gateway.networking.k8s.io', routed).data ?? []
  const grpc = useObjects<GatewayRoute>('grpcroutes.gateway.networking.k8s.io', routed).data ?? []
  const routes = [
    ...(ingresses.data ?? []).map((ingress) => ingressRoute(ingress, names)),
    ...[...http, ...grpc].map((route) => gatewayRoute(route, names)),
  ].filter((route) => route.services.length > 0)

  const scalable = kind === 'Deployment' || kind === 'StatefulSet'
  const autoscaler = useObjects<HorizontalPodAutoscaler>(autoscalers, scalable ? { namespace } : null).data?.find(
    ({ spec }) => spec?.scaleTargetRef.kind === kind && spec.scaleTargetRef.name === ref.name,
  )

  const jobs = controlledBy(workload, useObjects<Job>('jobs.batch', kind === 'CronJob' ? { namespace } : null).data)
  const recent = jobs.slice(0, 20).map(nameOf)
  const podSelector = spec?.selector
    ? selectorText(spec.selector)
    : recent.length > 0 && `batch.kubernetes.io/job-name in (${recent})`
  const sort = kind === 'CronJob' ? 'age' : 'health'
  const pods = useTable(
    podSelector ? { resource: 'pods', namespace, labelSelector: podSelector, sort, limit: podLimit } : null,
  )
  const shownPods = pods.data?.rows.slice(0, pods.data.total > podLimit ? podLimit - 1 : podLimit) ?? []
  const podNames = shownPods.map((row) => row.object?.name ?? '')
  const used = mounts(workload, podNames.slice(0, 3))

  /** The objects whose problems and changes concern the workload, most important first. */
  const related: Ref[] = [
    ref,
    ...(autoscaler ? [{ resource: autoscalers, name: nameOf(autoscaler) }] : []),
    ...names.map((name) => ({ resource: 'services', name })),
    ...routes,
    ...used,
  ].map(({ resource, name }) => ({ resource, namespace, name }))
  const owned = [
    ...recent.map((name) => ({ resource: 'jobs.batch', name })),
    ...podNames.map((name) => ({ resource: 'pods', name })),
  ]
  // A route may also lead to other applications, whose problems affect it too.
  const problems = allProblems.filter((problem) =>
    [...related, ...owned].some((object) =>
      routes.some((route) => same(route, object)) ? same(problem.subject, object) : concerns(problem, object),
    ),
  )

  return {
    ref,
    kind,
    workload,
    ...useRow(ref),
    /** The workload as a service, with its state and its addresses. */
    service: useProject(ref).data?.services[0],
    services,
    allServices,
    routes,
    ingresses,
    scalable,
    autoscaler,
    jobs,
    podSelector,
    pods,
    shownPods,
    mounts: used,
    omittedClaims: Math.max(0, (pods.data?.total ?? 0) - 3) * (spec?.volumeClaimTemplates?.length ?? 0),
    revisions: useRevisions(workload).data ?? [],
    related,
    problems,
    problemsKnown: reported?.total === allProblems.length && reported.incomplete.length === 0,
  }
}

export type App = ReturnType<typeof useApplication>

export const concerns = ({ subject, affected }: view.Problem, object: Ref) =>
  [subject, ...affected].some((other) => same(other, object))
