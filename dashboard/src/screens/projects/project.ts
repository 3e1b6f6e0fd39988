import type { view } from '../../api/messages'
import type { KubeObject } from '../../api/objects'
import { objectLink } from '../../lib/links'

export const projectTitles = { compose: 'Compose project', git: 'Git source', helm: 'Helm release' }

export type ProjectKind = keyof typeof projectTitles

export type Project = view.WatchProjectResponse & { kind: ProjectKind; namespace: string; name: string }

/** The breadcrumbs from a workload's Git source to its project. */
export const projectParents = (row: view.Row | null | undefined): [text: string, href: string][] =>
  (row?.projects ?? []).toReversed().map((project) => [`${project.kind} ${project.name}`, objectLink(project)])

/** The namespace of all of a project's objects. It is empty for a source that deploys to other namespaces. */
export const scopeOf = ({ markers, namespace }: Project) =>
  markers.every((marker) => marker.namespace === namespace) ? namespace : ''

/** Names a service, with its namespace if that is not the project's. */
export const serviceName = (project: Project, { object }: view.ProjectWorkload) =>
  object?.namespace === project.namespace ? object.name : `${object?.namespace}/${object?.name}`

export function isMarked(object: KubeObject | undefined, markers: view.Marker[]) {
  const { namespace, labels, annotations } = object?.metadata ?? {}
  return markers.some(
    (marker) =>
      (!marker.namespace || marker.namespace === namespace) &&
      (labels?.[marker.key] ?? annotations?.[marker.key]) === marker.value,
  )
}
