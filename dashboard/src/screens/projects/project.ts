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
