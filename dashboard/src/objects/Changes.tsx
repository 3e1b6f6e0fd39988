import { ChevronRight, Eraser, History, Pencil, Plus, Trash2 } from 'lucide-react'
import { lazy, type ReactNode, Suspense, useMemo, useState } from 'react'
import { type ChangeQuery, during, listChanges, undos } from '../api/history'
import type { history } from '../api/messages'
import type { TimeRange } from '../api/metrics'
import type { Ref } from '../api/objects'
import { useLoad } from '../api/remote'
import { count, formatDateTime } from '../lib/format'
import { workloadKinds } from '../lib/links'
import { useStore } from '../lib/store'
import { Button } from '../ui/Button'
import { Empty, Loaded, Loading, Notice } from '../ui/States'
import { Age } from '../ui/Time'
import { describeCommit, summarize } from './history'
import './changes.css'

const ChangeDetails = lazy(() => import('./ChangeDetails'))

const actions = {
  ACTION_UNSPECIFIED: [Pencil, 'Changed'],
  ACTION_CREATE: [Plus, 'Created'],
  ACTION_UPDATE: [Pencil, 'Changed'],
  ACTION_DELETE: [Trash2, 'Deleted'],
  ACTION_REMOVE: [Trash2, 'Removed'],
  ACTION_CONTAINER_EXIT: [Pencil, 'Ran'],
  ACTION_FORGET: [Eraser, 'Erased the history of'],
} as const

interface ChangeItemProps {
  change: history.Change
  /** The namespace of the list, or empty. */
  namespace: string
  /** Replace the icon of the action, and the age. */
  icon?: ReactNode
  time?: ReactNode
  /** Omits Undo. */
  readOnly?: boolean
}

/** One transaction, for a list of the class "activity". It expands to the diffs and Undo. */
export function ChangeItem({ change, namespace, icon, time, readOnly }: ChangeItemProps) {
  const [open, setOpen] = useState(false)
  const { entries, user, impersonator, git } = change
  const entry = entries.find(({ resource }) => Object.hasOwn(workloadKinds, resource)) ?? entries[0]
  const summary = useMemo(() => entry && summarize(entry), [entry])
  if (!entry) return null
  const [Icon, verb] = actions[entry.action]
  const others = entries.filter((other) => other !== entry).map(({ kind, name }) => `${kind} ${name}`)
  const detail = summary || others.slice(0, 5).join(', ')
  return (
    <li>
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary className="activity-item">
          <span className="activity-icon">{icon ?? <Icon />}</span>
          <span className="activity-text">
            <span>
              {verb} {entry.kind} <strong>{entry.name}</strong>
              {others.length > 0 && ` and ${count(others.length, 'other object')}`}
            </span>
            {detail && <span className="activity-detail">{detail}</span>}
            {git && (
              <span className="activity-detail" title={git.commit}>
                {describeCommit(git)}
              </span>
            )}
            <span className="activity-author activity-detail">
              {!namespace && <span className="truncate">{entry.namespace}</span>}
              <span className="truncate">
                {user && `by ${user.replace(/^system:serviceaccount:/, '')}`}
                {impersonator && ` (impersonated by ${impersonator})`}
              </span>
            </span>
          </span>
          <span className="activity-time">{time ?? <Age time={change.time} suffix=" ago" />}</span>
          <ChevronRight className="activity-chevron" />
        </summary>
        <Suspense fallback={<Loading />}>
          {open && <ChangeDetails change={change} namespace={namespace} readOnly={readOnly} />}
        </Suspense>
      </details>
    </li>
  )
}

/** Warns of the newest period in which changes by users may be missing. */
export function GapNotice({ gaps }: { gaps: history.Gap[] }) {
  const gap = gaps.findLast(({ controllersOnly }) => !controllersOnly)
  if (!gap?.until) return null
  const period = gap.since ? `between ${formatDateTime(gap.since)} and` : 'before'
  return <Notice>{`Changes ${period} ${formatDateTime(gap.until)} may be missing from the history.`}</Notice>
}

interface ChangeListProps {
  /** Empty for all namespaces. */
  namespace?: string
  object?: Ref
  filter?: ChangeQuery
  /** Selects changes after they are loaded. A new function takes effect with the next refresh. */
  only?: ChangeQuery['only']
  range?: TimeRange
  /** Shows only this many changes. Without it, the user can load more. */
  limit?: number
  /** Renders the items of the list, in place of one ChangeItem for each change. */
  children?(changes: history.Change[]): ReactNode
}

/** The newest changes of an object, a namespace or the cluster, for a flush Card. */
export function ChangeList({
  object,
  namespace = object?.namespace ?? '',
  filter,
  only,
  range,
  limit,
  children,
}: ChangeListProps) {
  const [size, setSize] = useState(limit ?? 50)
  const query = { namespace, resource: object?.resource, name: object?.name, ...filter }
  const remote = useLoad(
    [query, range, size, useStore(undos)],
    (signal) => listChanges({ ...query, ...during(range), only }, size, signal),
    { refresh: size > 50 ? undefined : 10_000, keepWhile: [query, range] },
  )
  return (
    <Loaded remote={remote} lines={Math.min(size, 6)}>
      {({ changes, gaps, more }) => (
        <>
          {!limit && <GapNotice gaps={gaps} />}
          {changes.length === 0 ? (
            <Empty icon={History} title={filter || only || range ? 'No changes match' : 'No changes recorded'} />
          ) : (
            <ol className="activity" aria-label="Changes">
              {children?.(changes) ??
                changes.map((change) => <ChangeItem key={change.id} change={change} namespace={namespace} />)}
            </ol>
          )}
          {more && !limit && (
            <div className="activity-more">
              {size < 800 && (only || changes.length >= size) ? (
                <Button onPress={() => setSize(size * 2)}>Show older changes</Button>
              ) : (
                <span className="muted">There may be older changes. Use a narrower filter to find them.</span>
              )}
            </div>
          )}
        </>
      )}
    </Loaded>
  )
}
