import type { Job } from 'kubernetes-types/batch/v1'
import type { Event } from 'kubernetes-types/core/v1'
import { ApiError, toApiError } from '../../api/errors'
import { during, listChanges } from '../../api/history'
import { rpc } from '../../api/http'
import type { history } from '../../api/messages'
import type { TimeRange } from '../../api/metrics'
import { listObjects, type Ref } from '../../api/objects'
import { allowed, describeDenial } from '../../api/permissions'
import { formatJson } from '../../lib/json'
import { mergeChanges, parseObject } from '../../objects/history'
import { images, jobState, nameOf, podTemplate, type Revision } from './workload'

/** Something that happened to an application. */
export interface Activity {
  key: string
  lane: 'rollouts' | 'changes' | 'events'
  /** In seconds since the epoch. What repeats or lasts has a start before its time. */
  time: number
  start?: number
  title: string
  detail?: string
  warning?: boolean
  change?: history.Change
}

const seconds = (time: string | undefined) => Date.parse(time ?? '') / 1000

type Occurrence = Pick<
  history.Event,
  'uid' | 'kind' | 'name' | 'type' | 'reason' | 'message' | 'count' | 'firstTime' | 'lastTime'
>

/** Folds the events that have the same reason within a minute, because each pod of a rollout reports the same. */
export function fromEvents(events: Occurrence[]): Activity[] {
  const groups: { event: Occurrence; start: number; count: number; names: Set<string> }[] = []
  for (const event of events.toSorted((a, b) => seconds(b.lastTime) - seconds(a.lastTime))) {
    const start = seconds(event.firstTime ?? event.lastTime)
    const group = groups.findLast(
      ({ event: newest }) =>
        newest.reason === event.reason &&
        newest.type === event.type &&
        seconds(newest.lastTime) - seconds(event.lastTime) < 60,
    )
    if (group)
      Object.assign(group, { start: Math.min(group.start, start), count: group.count + (event.count || 1) }).names.add(
        event.name,
      )
    else groups.push({ event, start, count: event.count || 1, names: new Set([event.name]) })
  }
  return groups.map(({ event, start, count, names }) => ({
    key: event.uid,
    lane: 'events',
    time: seconds(event.lastTime),
    start,
    title: `${event.reason}${count > 1 ? ` ×${count}` : ''}`,
    detail: `${event.message.replace(/ in pod \S+\(\S+\)$/, '')} · ${event.name}${names.size > 1 ? ` and ${names.size - 1} more` : ''}`,
    warning: event.type === 'Warning',
  }))
}

/** A change is a rollout if it changes the pod template of the workload. */
export function fromChange(change: history.Change, workload: Ref): Activity {
  const template = (encoded: string) => formatJson(podTemplate(parseObject(encoded) ?? {}))
  const rollout = change.entries.some(
    ({ resource, name, before, after }) =>
      resource === workload.resource &&
      name === workload.name &&
      resource.endsWith('.apps') &&
      after &&
      template(before) !== template(after),
  )
  const title = `${change.user} changed ${change.entries[0]?.kind} ${change.entries[0]?.name}`
  return { key: change.id, lane: rollout ? 'rollouts' : 'changes', time: seconds(change.time), title, change }
}

/** Returns the rollouts that the changes do not include, as for a user who may not read the history. */
export const fromRevisions = (revisions: Revision[], changes: Activity[]): Activity[] =>
  revisions
    .filter(
      ({ created }) => !changes.some(({ lane, time }) => lane === 'rollouts' && Math.abs(time - seconds(created)) < 5),
    )
    .map(({ number, created, template, cause, rollout }) => ({
      key: `revision ${number}`,
      lane: 'rollouts',
      time: seconds(created),
      title: `${rollout && rollout.phase !== 'Succeeded' ? 'Started to roll out' : 'Rolled out'} ${images(template)}`,
      detail: [`Revision ${number}`, cause].filter(Boolean).join(' · '),
    }))

export function fromJob(job: Job): Activity {
  const [health, state] = jobState(job)
  const start = seconds(job.metadata?.creationTimestamp)
  const time = seconds(job.status?.completionTime) || start
  const title =
    state === 'Complete'
      ? `Run completed in ${time - start}s`
      : state === 'Running'
        ? 'Run started'
        : `Run ${state.toLowerCase()}`
  return {
    key: nameOf(job),
    lane: 'rollouts',
    start,
    time,
    title,
    detail: `Job ${nameOf(job)}`,
    warning: health === 'HEALTH_FAILING',
  }
}

export interface Recorded {
  items: Activity[]
  gaps: history.Gap[]
  /** Whether older items of the period are omitted. */
  more: boolean
}

/** Loads the changes of a workload, which is the first of the objects, and those of its related objects. */
export async function loadChanges(objects: Ref[], range: TimeRange, signal: AbortSignal): Promise<Recorded> {
  const lists = await Promise.all(
    objects.map((object, i) => listChanges({ ...object, ...during(range) }, i ? 20 : 100, signal)),
  )
  return {
    items: mergeChanges(lists.flatMap((list) => list.changes)).map((change) => fromChange(change, objects[0] as Ref)),
    gaps: lists[0]?.gaps ?? [],
    more: lists.some((list) => list.more),
  }
}

/** Loads the events of a workload and its pods. Without the history, only those of the last hour exist. */
export async function loadEvents(
  source: { namespace: string; kind: string; workload: string },
  range: TimeRange,
  signal: AbortSignal,
): Promise<Recorded> {
  const { namespace, kind, workload } = source
  const permission = { verb: 'list', resource: 'events', namespace }
  if (!(await allowed(permission))) throw new ApiError(403, describeDenial(permission))
  try {
    const query = { namespace, workloadKind: kind, workload, limit: 500, ...during(range) }
    const { events, nextPageToken } = await rpc('muster.history.v1.HistoryService/ListEvents', query, signal)
    return { items: fromEvents(events), gaps: [], more: !!nextPageToken }
  } catch (cause) {
    if (toApiError(cause).temporary) throw cause
  }
  const live = await listObjects<Event>('events', { namespace }, signal)
  const events = live.flatMap(({ metadata, involvedObject: { kind = '', name = '' }, ...event }) => {
    if (name !== workload && !(/^(Pod|ReplicaSet|Job)$/.test(kind) && name.startsWith(`${workload}-`))) return []
    const { type = '', reason = '', message = '', count = 1, series, lastTimestamp } = event
    const firstTime = metadata.creationTimestamp
    const lastTime = series?.lastObservedTime ?? lastTimestamp ?? firstTime
    return { uid: metadata.uid ?? '', kind, name, type, reason, message, count, firstTime, lastTime }
  })
  return { items: fromEvents(events), gaps: [], more: false }
}
