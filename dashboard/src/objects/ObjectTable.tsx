import { useVirtualizer } from '@tanstack/react-virtual'
import { ArrowDown, ArrowUp, SearchX } from 'lucide-react'
import { createContext, memo, type ReactNode, use, useDeferredValue, useMemo, useRef, useState } from 'react'
import { Link } from 'wouter'
import type { view } from '../api/messages'
import { type Table, type TableRequest, useProblems, useTable } from '../api/views'
import { objectLink } from '../lib/links'
import { useParameter } from '../lib/url'
import { SearchField, Segmented } from '../ui/Field'
import { Empty, Failure, Loading, Stale } from '../ui/States'
import { Name } from '../ui/Status'
import { Age } from '../ui/Time'
import { RowStatus } from './Problems'
import './table.css'

const rowHeight = 44
/** The window moves in steps of this many rows, and is three steps long. */
const step = 40

interface Column {
  heading: string
  /** The value of WatchTableRequest.sort, if the server can sort by the column. */
  sort?: string
  /** The width in characters. */
  width: number
  cell(row: view.Row): ReactNode
}

interface Layout {
  /** The wide columns to show. */
  wide?: string[]
  /** Additional columns, before Age. */
  extra?: Column[]
}

const text = (value = '') => (value === '' || value === '<none>' ? <span className="muted">–</span> : value)

/** The problems that the health of these resources does not reflect. */
const Problems = createContext<view.Problem[] | undefined>(undefined)
const routed = ['applications', 'services', 'ingresses.networking.k8s.io']

const StatusCell = ({ row }: { row: view.Row }) => <RowStatus problems={use(Problems)} row={row} />

/** Chooses the columns. Their widths come from the first rows, so that they do not move afterwards. */
function chooseColumns({ columns, rows }: Table, showNamespace: boolean, { wide = [], extra = [] }: Layout): Column[] {
  const width = (heading: string, value: (row: view.Row) => string | undefined, limit = 36) =>
    Math.min(limit, Math.max(heading.length + 2, ...rows.map((row) => value(row)?.length ?? 0)))
  const name = ({ object }: view.Row) =>
    object && (
      <Link href={objectLink(object)} aria-label={object.name}>
        <Name>{object.name}</Name>
      </Link>
    )
  const namespace = (row: view.Row) => row.object?.namespace
  const status = (row: view.Row) => <StatusCell row={row} />
  const hasStatus = rows.some((row) => row.health !== 'HEALTH_UNSPECIFIED')
  return [
    { heading: 'Name', sort: 'name', width: width('Name', (row) => row.object?.name, 48) + 4, cell: name },
    showNamespace &&
      rows.some(namespace) && {
        heading: 'Namespace',
        sort: 'namespace',
        width: width('Namespace', namespace, 24),
        cell: namespace,
      },
    hasStatus && { heading: 'Status', sort: 'health', width: 20, cell: status },
    ...columns.map(
      ({ name: heading, wide: isWide }, i) =>
        (!isWide || wide.includes(heading)) &&
        !(hasStatus && heading === 'Status') && {
          heading,
          sort: heading,
          width: width(heading, (row) => row.cells[i]),
          cell: (row: view.Row) => text(row.cells[i]),
        },
    ),
    ...extra,
    { heading: 'Age', sort: 'age', width: 5, cell: (row: view.Row) => <Age time={row.created} /> },
  ].filter((column) => !!column)
}

const Row = memo(({ row, index, columns }: { row: view.Row | undefined; index: number; columns: Column[] }) => (
  <tr aria-rowindex={index + 2} style={{ translate: `0 ${index * rowHeight}px` }}>
    {columns.map(({ heading, sort, cell }) => (
      <td key={heading} data-column={sort}>
        {row && cell(row)}
      </td>
    ))}
  </tr>
))

interface ObjectTableProps extends Layout, Pick<TableRequest, 'namespace' | 'labelSelector' | 'fieldSelector'> {
  resource: string
  /** The plural noun, such as "pods". */
  noun: string
  /** Shown if there are no objects and no filter. */
  empty: ReactNode
  defaultSort?: string
}

/** A live list of any size, with its filter and order in the URL. It needs a parent with a height, such as a filling Page. */
export function ObjectTable({ noun, empty, wide, extra, defaultSort = 'namespace', ...selection }: ObjectTableProps) {
  const [filter, setFilter] = useParameter('q')
  const [show, setShow] = useParameter('show', 'all')
  const [order, setOrder] = useParameter('sort', defaultSort)
  const [offset, setOffset] = useState(0)
  const [sort, descending] = [order.replace(/^-/, ''), order.startsWith('-')]
  const unhealthy = show === 'unhealthy'
  const request = {
    ...selection,
    filter: useDeferredValue(filter),
    unhealthy,
    sort,
    descending,
    offset,
    limit: 3 * step,
  }
  const { data, error, reload } = useTable(request)

  const problems = useProblems(routed.includes(selection.resource) ? (selection.namespace ?? '') : null).data?.problems
  const trouble = selection.resource === 'applications' ? 'Not ready' : 'Unhealthy'

  const scroller = useRef<HTMLDivElement>(null)
  const virtualizer = useVirtualizer({
    count: data?.total ?? 0,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    overscan: 4,
    onChange: ({ range }) => setOffset(Math.max(0, Math.round((range?.startIndex ?? 0) / step) - 1) * step),
  })
  // biome-ignore lint/correctness/useExhaustiveDependencies: columns are measured only when the request changes.
  const columns = useMemo(
    () => (data ? chooseColumns(data, !selection.namespace, { wide, extra }) : []),
    [data?.columns, !data?.rows.length],
  )
  const template = columns
    .map(
      ({ width, sort }, i) =>
        `minmax(${Math.min(width, i === 0 || sort === 'health' ? 22 : 15) + 2}ch, ${width + 3}fr)`,
    )
    .join(' ')
  const change = (set: (value: string) => void) => (value: string) => {
    scroller.current?.scrollTo({ top: 0 })
    set(value)
  }

  return (
    <div className="card object-table">
      <div className="card-header" hidden={!data && !!error}>
        <SearchField label={`Filter ${noun}`} value={filter} onChange={change(setFilter)} />
        {(unhealthy || (selection.resource !== 'services' && columns.some((column) => column.sort === 'health'))) && (
          <Segmented
            label="Show"
            value={show}
            onChange={change(setShow)}
            options={[
              ['all', 'All'],
              [
                'unhealthy',
                data?.unhealthy && selection.resource !== 'applications'
                  ? `${trouble} · ${data.unhealthy.toLocaleString('en')}`
                  : trouble,
              ],
            ]}
          />
        )}
        <span className="grow" />
        {data && <span className="muted number">{data.total.toLocaleString('en')} total</span>}
      </div>
      {data && <Stale error={error} />}
      <div ref={scroller} className="object-table-scroller">
        {!data ? (
          error ? (
            <Failure error={error} retry={reload} />
          ) : (
            <Loading lines={6} />
          )
        ) : data.total === 0 ? (
          filter || unhealthy ? (
            <Empty icon={SearchX} title={`No ${noun} match`} />
          ) : (
            empty
          )
        ) : (
          <table aria-label={noun} aria-rowcount={data.total + 1} style={{ ['--template' as string]: template }}>
            <thead>
              <tr aria-rowindex={1}>
                {columns.map((column) => (
                  <th
                    key={column.heading}
                    data-column={column.sort}
                    aria-sort={column.sort !== sort ? undefined : descending ? 'descending' : 'ascending'}
                  >
                    <button
                      type="button"
                      disabled={!column.sort}
                      onClick={() => change(setOrder)(`${order === column.sort ? '-' : ''}${column.sort}`)}
                    >
                      {column.heading}
                      {column.sort === sort && (descending ? <ArrowDown /> : <ArrowUp />)}
                    </button>
                  </th>
                ))}
              </tr>
            </thead>
            <tbody style={{ height: data.total * rowHeight }}>
              <Problems value={problems}>
                {virtualizer.getVirtualItems().map(({ index }) => (
                  <Row key={index} index={index} row={data.rows[index - data.offset]} columns={columns} />
                ))}
              </Problems>
            </tbody>
          </table>
        )}
      </div>
    </div>
  )
}
