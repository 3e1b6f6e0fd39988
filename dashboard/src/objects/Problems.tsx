import { ArrowRight, ChevronRight, ScrollText } from 'lucide-react'
import { useState } from 'react'
import { Link } from 'wouter'
import type { view } from '../api/messages'
import type { Ref } from '../api/objects'
import { useAllowed } from '../api/permissions'
import { useProblems } from '../api/views'
import { logsLink, objectLink, workloadKinds } from '../lib/links'
import { printable } from '../screens/logs/lines'
import { ButtonLink, Command } from '../ui/Button'
import { Card } from '../ui/Page'
import { Status, Tag } from '../ui/Status'
import { Age } from '../ui/Time'
import './problems.css'

const reading = ({ resource, namespace, name }: Ref) => ({ verb: 'get', resource, namespace, name })

const same = (a: Ref | undefined, b: Ref) =>
  a?.resource === b.resource && a.name === b.name && (a.namespace || '') === (b.namespace || '')

/** Whether a problem names an object or a project. An older server reports no projects. */
export const concerns = ({ subject, affected, projects = [] }: view.Problem, object: Ref) =>
  [subject, ...affected, ...projects].some((other) => same(other, object))

/** Sets commands in backticks, and labels, as code. */
export const Prose = ({ children }: { children: string }) =>
  children.split(/(`[^`]+`|[\w./-]+=[\w.-]*\w)/).map((part, i) =>
    // biome-ignore lint/suspicious/noArrayIndexKey: the parts have no identity.
    i % 2 ? <code key={i}>{part.replaceAll('`', '')}</code> : part,
  )

/** Names an affected object, and links to it if the user may read it. */
function Affected({ object, subject }: { object: view.Reference; subject: view.Reference | undefined }) {
  const { kind, namespace, name } = object
  const tag = <Tag>{`${kind} ${namespace && namespace !== subject?.namespace ? `${namespace}/` : ''}${name}`}</Tag>
  return useAllowed(reading(object)) === false ? tag : <Link href={objectLink(object)}>{tag}</Link>
}

/** The end of a log, as text. */
const Evidence = ({ problem: { logLines, logSource } }: { problem: view.Problem }) => (
  <figure className="problem-log">
    <figcaption className="muted small">Last lines of {logSource}</figcaption>
    <pre>{printable(logLines.join('\n'))}</pre>
  </figure>
)

function Details({ problem, current }: { problem: view.Problem; current?: Ref }) {
  const { nextStep, command, subject, affected, affectedTotal, logLines } = problem
  const hasLogs = subject && (subject.resource === 'pods' || Object.hasOwn(workloadKinds, subject.resource))
  // The subject of a Git source's problem is the ConfigMap with its status.
  const target =
    (subject?.resource === 'configmaps' && problem.projects?.find(({ resource }) => resource === 'git')) || subject
  const elsewhere = subject && target && !(current && same(target, current))
  const mayOpen = useAllowed(elsewhere ? reading(subject) : undefined) !== false
  const shown = affected.slice(0, 3)
  return (
    <div className="problem-details">
      {logLines.length > 0 && <Evidence problem={problem} />}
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
      <div className="problem-actions row wrap">
        {hasLogs && (logLines.length > 0 || command.startsWith('muster logs')) && (
          <ButtonLink href={logsLink(subject)} icon={ScrollText}>
            View logs
          </ButtonLink>
        )}
        {elsewhere && mayOpen && (
          <ButtonLink href={objectLink(target)} icon={ArrowRight}>
            Open {target.kind}
          </ButtonLink>
        )}
        {command && <Command>{command}</Command>}
      </div>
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
        {open && <Details problem={problem} current={current} />}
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
      {!problem ? status : !own && 'Service failing'}
    </Status>
  )
}
