import { Fragment, memo } from 'react'
import { Link } from 'wouter'
import { formatDateTime } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { CopyButton } from '../../ui/Button'
import { Facts } from '../../ui/Page'
import { fieldsOf, type Line } from './lines'

/** A row shows this many characters. Its details show all. */
const maxLength = 1500
const maxFields = 40
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' })
const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: '2-digit' })

const formatTime = (time: Date) =>
  `${time.toDateString() === new Date().toDateString() ? '' : `${day.format(time)} `}${clock.format(time)}`

function Marked({ text, search }: { text: string; search: string }) {
  const shown = text.length > maxLength ? `${text.slice(0, maxLength)}…` : text
  const at = search ? shown.toLowerCase().indexOf(search.toLowerCase()) : -1
  if (at < 0) return shown
  return (
    <>
      {shown.slice(0, at)}
      <mark>{shown.slice(at, at + search.length)}</mark>
      {shown.slice(at + search.length)}
    </>
  )
}

/** Shows a JSON line as its message, followed by the fields that the row does not already show. */
export function LineText({ line, search }: { line: Line; search: string }) {
  const fields = fieldsOf(line.text)
  if (!fields?.length) return <Marked text={line.text} search={search} />
  const message = fields.find(([name]) => name === 'msg' || name === 'message')
  const redundant = line.level ? /^(@?timestamp|time|ts|level|lvl|severity)$/ : /^(@?timestamp|time|ts)$/
  const others = fields.filter((field) => field !== message && !redundant.test(field[0])).slice(0, maxFields)
  return (
    <>
      {line.level && <span className="log-level">{line.level.toUpperCase().padEnd(6)}</span>}
      {message && <Marked text={`${message[1]} `} search={search} />}
      {others.map(([name, value], i) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: names can repeat.
        <Fragment key={i}>
          <span className="muted">{` ${name.slice(0, 100)}=`}</span>
          <Marked text={value} search={search} />
        </Fragment>
      ))}
    </>
  )
}

function Details({ line, namespace }: { line: Line; namespace: string }) {
  const fields = fieldsOf(line.text)
  const pod = (
    <Link className="link" href={objectLink({ resource: 'pods', namespace, name: line.pod })}>
      {line.pod}
    </Link>
  )
  return (
    <div className="log-details">
      <div className="row">
        <span className="grow muted">
          {formatDateTime(line.time)} · {pod} · container {line.container}
          {line.restart > 0 && `, restart ${line.restart}`} · node {line.node} · {line.stderr ? 'stderr' : 'stdout'}
        </span>
        <CopyButton text={line.text} label="Copy the line" />
      </div>
      {fields && <Facts facts={fields.slice(0, 5 * maxFields).map(([name, value]) => [name, value || '""'])} />}
      {!fields && line.text.length > maxLength && line.text}
    </div>
  )
}

interface LogLineProps {
  line: Line
  namespace: string
  /** Names the pod or the container. */
  origin: string
  search: string
  open: boolean
  onToggle(id: number): void
}

/** Origins take the colors in turn, so that a few pods never share one. */
const hues = new Map<string, number>()

export const LogLine = memo(({ line, namespace, origin, search, open, onToggle }: LogLineProps) => {
  if (hues.size > 5000) hues.clear()
  const hue = hues.get(origin) ?? hues.size % 6
  hues.set(origin, hue)
  return (
    <>
      <div className={`log-line ${line.level}`}>
        <button type="button" aria-expanded={open} title="Details" onClick={() => onToggle(line.id)}>
          {formatTime(new Date(line.time))}
        </button>
        {origin && (
          <span
            className="log-origin truncate"
            style={{ borderColor: `var(--series-${hue + 1})` }}
            title={`${line.pod}/${line.container}`}
          >
            {origin}
          </span>
        )}
        <span className="log-text">
          <LineText line={line} search={search} />
        </span>
      </div>
      {open && <Details line={line} namespace={namespace} />}
    </>
  )
})
