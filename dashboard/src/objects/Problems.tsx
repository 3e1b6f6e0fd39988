import { ChevronRight } from 'lucide-react'
import { useState } from 'react'
import { Link } from 'wouter'
import type { view } from '../api/messages'
import type { Ref } from '../api/objects'
import { useAllowed } from '../api/permissions'
import { useProblems } from '../api/views'
import { objectLink, workloadKinds } from '../lib/links'
import { Card } from '../ui/Page'
import { Prose } from '../ui/Prose'
import { Status, Tag } from '../ui/Status'
import { Age } from '../ui/Time'
import { ActionButtons } from './ActionButton'
import { newAction } from './actions'
import { LogLines } from './Failure'
import './problems.css'

const reading = ({ resource, namespace, name }: Ref) => ({ verb: 'get', resource, namespace, name })

const same = (a: Ref | undefined, b: Ref) =>
  a?.resource === b.resource && a.name === b.name && (a.namespace || '') === (b.namespace || '')

/** Whether a problem names an object or a project. */
export const concerns = ({ subject, affected, projects = [] }: view.Problem, object: Ref) =>
  [subject, ...affected, ...projects].some((other) => same(other, object))

/** Names an affected object, and links to it if the user may read it. */
function Affected({ object, subject }: { object: view.Reference; subject: view.Reference | undefined }) {
  const { kind, namespace, name } = object
  const tag = <Tag>{`${kind} ${namespace && namespace !== subject?.namespace ? `${namespace}/` : ''}${name}`}</Tag>
  return useAllowed(reading(object)) === false ? tag : <Link href={objectLink(object)}>{tag}</Link>
}

/** Returns a problem's actions, followed by links to its log and its subject. */
export function useActions(problem: view.Problem): view.Action[] {
  const { subject, command, logLines, projects, actions = [] } = problem
  const mayOpen = useAllowed(subject && reading(subject)) !== false
  const all = actions.length > 0 ? [...actions] : [{ ...newAction('ACTION_KIND_UNSPECIFIED'), command }]
  if (!subject) return all
  const hasLogs = subject.resource === 'pods' || Object.hasOwn(workloadKinds, subject.resource)
  // The workload's logs outlast its pods.
  const showsLog = logLines.length > 0 || all.some(({ kind }) => kind === 'ACTION_KIND_LOGS')
  if (hasLogs && showsLog) all.unshift(newAction('ACTION_KIND_LOGS', subject))
  // The subject of an application's problem is the ConfigMap with its status or its record.
  const target = (subject.resource === 'configmaps' && projects?.at(-1)) || subject
  if (mayOpen) all.push(newAction('ACTION_KIND_OPEN', target))
  return all
}

function Details({ problem }: { problem: view.Problem }) {
  const { nextStep, subject, affected, affectedTotal, logLines, logSource } = problem
  const actions = useActions(problem)
  const shown = affected.slice(0, 3)
  return (
    <div className="problem-details">
      <LogLines lines={logLines} source={logSource} />
      {shown.length > 0 && (
        <div className="problem-affected row wrap muted small">
          Affects
          {shown.map((object) => (
            <Affected key={objectLink(object)} object={object} subject={subject} />
          ))}
          {affectedTotal > shown.length && <span>and {affectedTotal - shown.length} more</span>}
        </div>
      )}
      <p>
        <strong>Next step.</strong> <Prose>{nextStep}</Prose>
      </p>
      <ActionButtons actions={actions} />
    </div>
  )
}

interface ListProps {
  problems: view.Problem[]
  /** The object whose page shows the list. */
  current?: Ref
  collapsed?: boolean
}

function Item({ problem, current, expanded }: { problem: view.Problem; current?: Ref; expanded: boolean }) {
  const [open, setOpen] = useState(expanded)
  return (
    <li>
      <details open={expanded} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          <Status health={problem.health} variant="icon" />
          <span className="problem-title row wrap">
            <strong>{problem.title}</strong>
            {!current && problem.subject?.namespace && <Tag>{problem.subject.namespace}</Tag>}
          </span>
          <span className="problem-since muted small">
            {problem.since && 'for '}
            <Age time={problem.since} />
          </span>
          <ChevronRight className="problem-chevron" />
          <span className="problem-explanation muted">
            <Prose>{problem.explanation}</Prose>
          </span>
        </summary>
        {open && <Details problem={problem} />}
      </details>
    </li>
  )
}

/** Lists problems with their explanations. The first one also shows its next step; the others expand. */
export const ProblemList = ({ problems, current, collapsed }: ListProps) => (
  <ul className="problems">
    {problems.map((problem, i) => (
      <Item key={problem.id} problem={problem} current={current} expanded={i === 0 && !collapsed} />
    ))}
  </ul>
)

/** A card with problems, those of the current object first. It renders nothing if there are none. */
export function ProblemCard({ problems = [], ...list }: Partial<ListProps>) {
  if (problems.length === 0) return null
  const foreign = ({ subject }: view.Problem) => Number(subject?.namespace !== list.current?.namespace)
  return (
    <Card flush>
      <ProblemList problems={problems.toSorted((a, b) => foreign(a) - foreign(b))} {...list} />
    </Card>
  )
}

/** The incidents whose problems are gone, and that stay open in case the failure recurs. */
export function Recovering({ incidents = [] }: { incidents?: view.Problem[] }) {
  if (incidents.length === 0) return null
  return (
    <Card title="Recovering" note={incidents.length} flush>
      <ul className="recovering">
        {incidents.map(({ id, title, subject, since, explanation }) => (
          <li key={id}>
            <div className="row wrap">
              <strong>{title}</strong>
              {subject?.namespace && <Tag>{subject.namespace}</Tag>}
              {since && (
                <span className="muted small">
                  began <Age time={since} suffix=" ago" />
                </span>
              )}
            </div>
            <p className="muted">
              <Prose>{explanation}</Prose>
            </p>
          </li>
        ))}
      </ul>
    </Card>
  )
}

/** The problems that concern an object or one of its related objects. */
export function ObjectProblems({ object, related = [] }: { object: Ref; related?: Ref[] }) {
  const problems = useProblems(object.namespace ?? '').data?.problems.filter((problem) =>
    [object, ...related].some((ref) => concerns(problem, ref)),
  )
  // A pod's page has its own diagnosis, which is more exact.
  const isPod = object.resource === 'pods'
  const shown = problems?.filter(({ cause }) => !isPod || cause !== 'Unschedulable')
  return <ProblemCard problems={shown} current={object} collapsed={isPod} />
}

interface RowStatusProps {
  problems?: view.Problem[]
  row: { object?: Ref; health: view.Health; status: string }
  variant?: 'badge'
}

/** A row's status, unless the row shows no failure and a problem concerns its object or the Service with its name. */
export function RowStatus({ problems, row, variant }: RowStatusProps) {
  const { object, health, status } = row
  const candidates = object && /HEALTHY|PROGRESSING|UNSPECIFIED/.test(health) ? problems : undefined
  const service = object && Object.hasOwn(workloadKinds, object.resource) && { ...object, resource: 'services' }
  const own = candidates?.find((problem) => object && concerns(problem, object))
  const problem = own ?? candidates?.find(({ subject }) => service && same(subject, service))
  if (!problem && !status) return variant ? null : <span className="muted">–</span>
  return (
    <Status health={problem?.health ?? health} variant={variant}>
      {!problem ? status : own ? own.cause === 'Drift' && 'Drifted' : 'Service failing'}
    </Status>
  )
}
