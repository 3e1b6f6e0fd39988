import { Info, Activity as Pulse, Rocket, TriangleAlert } from 'lucide-react'
import { type PointerEvent, type ReactNode, useState } from 'react'
import { undos } from '../../api/history'
import type { TimeRange } from '../../api/metrics'
import { useLoad } from '../../api/remote'
import { formatDateTime } from '../../lib/format'
import { useStore } from '../../lib/store'
import { ticks } from '../../lib/ticks'
import { useParameter } from '../../lib/url'
import { ChangeItem, GapNotice } from '../../objects/Changes'
import { Chart, Charts } from '../../ui/Chart'
import { Segmented } from '../../ui/Field'
import { axisWidth } from '../../ui/Plot'
import { Empty, Loading } from '../../ui/States'
import { usePeriod, zoomTo } from '../../ui/Time'
import { type Activity, fromJob, fromRevisions, loadChanges, loadEvents } from './activity'
import { charts, recordedAs } from './charts'
import type { App } from './related'

type Period = { start: number; end: number }

const feedLimit = 100
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' })
const date = new Intl.DateTimeFormat(undefined, {
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
})

/** Marks activity above the charts, and labels the time axis that they share. */
function Lanes({ items, period: { start, end }, runs }: { items: Activity[]; period: Period; runs: boolean }) {
  const [drag, setDrag] = useState<[from: number, to: number]>()
  const percent = (time: number) => Math.min(1, Math.max(0, (time - start) / (end - start))) * 100
  const span = (from: number, to: number) => ({ left: `${percent(from)}%`, width: `${percent(to) - percent(from)}%` })
  const timeAt = ({ currentTarget, clientX }: PointerEvent) => {
    const { left, width } = currentTarget.getBoundingClientRect()
    return start + Math.min(1, Math.max(0, (clientX - left) / width)) * (end - start)
  }
  const [from, to] = drag ? [Math.min(...drag), Math.max(...drag)] : [0, 0]
  const lanes = { rollouts: runs ? 'Runs' : 'Rollouts', changes: 'Changes', events: 'Events' }
  return (
    <div
      className="lanes"
      role="img"
      aria-label="The activity on the time axis"
      style={{ gridTemplateColumns: `${axisWidth}px 1fr` }}
    >
      <div className="lane-names">
        {Object.values(lanes).map((name) => (
          <span key={name}>{name}</span>
        ))}
      </div>
      <div
        className="lane-tracks"
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId)
          setDrag([timeAt(event), timeAt(event)])
        }}
        onPointerMove={(event) => drag && setDrag([drag[0], timeAt(event)])}
        onPointerCancel={() => setDrag(undefined)}
        onPointerUp={() => {
          setDrag(undefined)
          if (to - from > (end - start) / 100) zoomTo(from, to)
        }}
      >
        <div className="lane-axis">
          {ticks(start, end).map(({ time, label }) => (
            <span key={time} style={{ left: `${percent(time)}%` }}>
              {label}
            </span>
          ))}
        </div>
        {Object.keys(lanes).map((name) => (
          <div key={name} className={`lane ${name}`}>
            {items
              .filter(({ lane }) => lane === name)
              .map(({ key, time, start = time, title, warning }) => (
                <i
                  key={key}
                  className={warning ? 'warn' : undefined}
                  style={span(start, time)}
                  title={`${title}\n${formatDateTime(time * 1000)}`}
                />
              ))}
          </div>
        ))}
        {drag && <div className="lane-selection" style={span(from, to)} />}
      </div>
    </div>
  )
}

function FeedItem({ item, namespace }: { item: Activity; namespace: string }) {
  const { lane, title, detail, warning, change } = item
  const when = new Date(item.time * 1000)
  const time = (
    <time dateTime={when.toISOString()} title={formatDateTime(+when)}>
      {(when.toDateString() === new Date().toDateString() ? clock : date).format(when)}
    </time>
  )
  const icon = warning ? (
    <TriangleAlert className="warn" />
  ) : lane === 'rollouts' ? (
    <Rocket className="rollout" />
  ) : undefined
  if (change) return <ChangeItem change={change} namespace={namespace} icon={icon} time={time} />
  return (
    <li className="activity-item">
      <span className="activity-icon">{icon ?? <Info />}</span>
      <span className="activity-text">
        <strong>{title}</strong>
        <span className="activity-detail" title={detail}>
          {detail}
        </span>
      </span>
      <span className="activity-time">{time}</span>
    </li>
  )
}

/** Charts, rollouts, changes and events on one time axis. */
export function Timeline({ app, range, picker }: { app: App; range: TimeRange; picker: ReactNode }) {
  const { ref, workload, kind } = app
  const period = usePeriod(range)
  const [show, setShow] = useParameter('activity', 'important')
  const refresh = 'seconds' in range ? 15_000 : undefined
  const objects = app.related.slice(0, 10)
  const changes = useLoad(
    [objects, range, workload.metadata?.generation, useStore(undos)],
    (signal) => loadChanges(objects, range, signal),
    { refresh, keepWhile: ref },
  )
  const source = { namespace: ref.namespace, ...recordedAs(app) }
  const events = useLoad([source, range, app.row?.status], (signal) => loadEvents(source, range, signal), {
    refresh,
    keepWhile: ref,
  })

  const changed = changes.data?.items ?? []
  const items = [
    ...changed,
    ...(changes.data || changes.error ? fromRevisions(app.revisions, changed) : []),
    ...app.jobs.slice(0, feedLimit).map(fromJob),
    ...(events.data?.items ?? []),
  ]
    .filter(({ time, start = time }) => time >= period.start && ('seconds' in range || start <= period.end))
    .sort((a, b) => b.time - a.time)
  const markers = items
    .filter(({ lane }) => lane === 'changes' || (lane === 'rollouts' && kind !== 'CronJob'))
    .map(({ time }) => time)
  const shown = items.filter(({ lane, warning }) => show === 'all' || lane !== 'events' || warning)
  const loading = [changes, events].some(({ data, error }) => !data && !error)

  return (
    <section className="card timeline" aria-label="Timeline">
      <div className="timeline-columns">
        <div>
          <div className="card-header">
            <h2>Timeline</h2>
            <span className="muted small grow truncate">Drag over a chart to narrow the activity and the logs</span>
            {picker}
          </div>
          <Charts className="timeline-charts">
            <Lanes items={items} period={period} runs={kind === 'CronJob'} />
            {charts(app).map((chart, i, all) => (
              <Chart
                key={chart.title}
                {...chart}
                range={range}
                markers={markers}
                height={(all.length > 3 ? 68 : 92) + (i === all.length - 1 ? 16 : 0)}
                timeAxis={i === all.length - 1}
              />
            ))}
          </Charts>
        </div>
        <div className="timeline-feed">
          <div className="card-header">
            <h2 className="grow">Activity</h2>
            <Segmented
              label="Activity to show"
              value={show}
              onChange={setShow}
              options={[
                ['important', 'Important'],
                ['all', 'All events'],
              ]}
            />
          </div>
          {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll it. */}
          <div className="timeline-scroller" tabIndex={0}>
            <GapNotice gaps={changes.data?.gaps ?? []} />
            {shown.length > 0 ? (
              <ol className="activity" aria-label="Activity">
                {shown.slice(0, feedLimit).map((item) => (
                  <FeedItem key={item.key} item={item} namespace={ref.namespace} />
                ))}
              </ol>
            ) : loading ? (
              <Loading />
            ) : (
              <Empty icon={Pulse} title="Nothing to show in this period" />
            )}
          </div>
          {[
            (shown.length > feedLimit || changes.data?.more || events.data?.more) &&
              'Older activity is omitted. Narrow the period to see it.',
            changes.error && `Changes are ${changes.data ? 'out of date' : 'not shown'}. ${changes.error.message}`,
            events.error && `Events are ${events.data ? 'out of date' : 'not shown'}. ${events.error.message}`,
          ].map(
            (note) =>
              note && (
                <p key={note} className="activity-more muted small">
                  {note}
                </p>
              ),
          )}
        </div>
      </div>
    </section>
  )
}
