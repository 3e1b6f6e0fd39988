import type { view } from '../../api/messages'
import type { KubeObject, Ref } from '../../api/objects'
import { objectLink } from '../../lib/links'

export const projectTitles = {
  compose: 'Compose project',
  git: 'Git source',
  helm: 'Helm release',
  manifests: 'Application of manifests',
}

export type ProjectKind = keyof typeof projectTitles

export type Project = view.WatchProjectResponse & { kind: ProjectKind; namespace: string; name: string }

/** The breadcrumbs from a workload's Git source to its project. The row does not name manifests. */
export function projectParents(row: view.Row | null | undefined, application: Ref | undefined) {
  const manifests = application?.resource === 'manifests' ? [{ ...application, kind: 'Application' }] : []
  const projects = row?.projects?.length ? row.projects.toReversed() : manifests
  return projects.map((project): [text: string, href: string] => [
    `${project.kind} ${project.name}`,
    objectLink(project),
  ])
}

/** The namespace of all of a project's objects. It is empty for a source that deploys to other namespaces. */
export const scopeOf = ({ markers, namespace }: Project) =>
  markers.every((marker) => marker.namespace === namespace) ? namespace : ''

/** Names a service, with its namespace if that is not the application's. */
export const serviceName = ({ namespace }: { namespace: string }, { object }: view.ProjectWorkload) =>
  object?.namespace === namespace ? object.name : `${object?.namespace}/${object?.name}`

const severities: view.Health[] = ['HEALTH_DEGRADED', 'HEALTH_FAILING']

/** Returns the state for the badge above a list of problems, which is never better than the worst of them. */
export function stateAbove({ health, status }: Pick<view.Row, 'health' | 'status'>, problems: view.Problem[] = []) {
  const worst = severities.findLast((severity) => problems.some((problem) => problem.health === severity))
  if (!worst || health === 'HEALTH_INACTIVE' || health === 'HEALTH_FAILING') return { health, status }
  // The word of a degraded application names its failure, and any other word would deny it.
  return { health: worst, status: health === 'HEALTH_DEGRADED' && worst === health ? status : '' }
}

export function isMarked(object: KubeObject | undefined, markers: view.Marker[]) {
  const { namespace, labels, annotations } = object?.metadata ?? {}
  return markers.some(
    (marker) =>
      (!marker.namespace || marker.namespace === namespace) &&
      (labels?.[marker.key] ?? annotations?.[marker.key]) === marker.value,
  )
}

/** Returns a service's count with its noun, such as "2/3 ready", or nothing if no pod is expected to run. */
export const describePods = ({ object, ready }: view.ProjectWorkload) =>
  ready && `${ready} ${object?.kind === 'Job' ? 'done' : 'ready'}`

export type Service = view.ProjectWorkload & { object: view.Reference }
