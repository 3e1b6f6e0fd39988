import type { RequestOf } from './http'
import type { view } from './messages'
import { named, type Ref } from './objects'
import { useStream } from './remote'

export const useProblems = (namespace: string | null) =>
  useStream(
    'muster.view.v1.ViewService/WatchProblems',
    namespace === null ? null : { namespace },
    (_, message): view.WatchProblemsResponse => message,
  )

/** Follows a Compose project, a Git source, a Helm release or an application of manifests. */
export const useProject = (project: Ref | null) =>
  useStream(
    'muster.view.v1.ViewService/WatchProject',
    project && { kind: project.resource, namespace: project.namespace, name: project.name },
    (_, message): view.WatchProjectResponse => message,
  )

export interface Table {
  columns: view.Column[]
  /** The rows from offset on. */
  rows: view.Row[]
  offset: number
  total: number
  unhealthy: number
}

export type TableRequest = RequestOf<'muster.view.v1.ViewService/WatchTable'>

/** Follows a window of a table. The previous rows stay visible while the window, the order or the filter changes. */
export const useTable = (request: TableRequest | null) =>
  useStream(
    'muster.view.v1.ViewService/WatchTable',
    request,
    (previous: Table | undefined, { columns, rows: changed, size, total, unhealthy }): Table => {
      const rows = previous?.rows.slice(0, size) ?? []
      for (const row of changed) rows[row.position] = row
      return { columns: previous?.columns ?? columns, rows, offset: request?.offset ?? 0, total, unhealthy }
    },
    [request?.resource, request?.namespace, request?.labelSelector, request?.fieldSelector],
  )

/** Follows an object's row, which has its health. The row is null if the object does not exist. */
export function useRow({ resource, namespace, name }: Ref) {
  const { data } = useTable({ resource, namespace, fieldSelector: named(name) })
  const row = data && (data.rows[0] ?? null)
  return { row, cell: (column: string) => cellOf(data, row, column) }
}

export const cellOf = (table: Table | undefined, row: view.Row | null | undefined, column: string) =>
  row?.cells[table?.columns.findIndex(({ name }) => name === column) ?? -1]

/** Follows the nodes, sorted by name. The node with an empty name holds the unscheduled pods, and is last. */
export const useNodes = (namespace: string) =>
  useStream(
    'muster.view.v1.ViewService/WatchNodes',
    { namespace },
    (previous: view.Node[] = [], { nodes, removed }) => {
      const byName = new Map([...previous, ...nodes].map((node) => [node.name, node]))
      for (const name of removed) byName.delete(name)
      return [...byName.values()].sort((a, b) => Number(!a.name) - Number(!b.name) || byNumber.compare(a.name, b.name))
    },
  )

const byNumber = new Intl.Collator('en', { numeric: true })
