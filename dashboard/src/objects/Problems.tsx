import { ArrowRight, ChevronRight, ScrollText } from 'lucide-react'
import { Link } from 'wouter'
import type { view } from '../api/messages'
import type { Ref } from '../api/objects'
import { useProblems } from '../api/views'
import { logsLink, objectLink, workloadKinds } from '../lib/links'
import { ButtonLink, Command } from '../ui/Button'
import { Card } from '../ui/Page'
import { Status, Tag } from '../ui/Status'
import { Age } from '../ui/Time'
import './problems.css'

const same = (a: Ref | undefined, b: Ref) =>
  a?.resource === b.resource && a.name === b.name && (a.namespace || '') === (b.namespace || '')

function Details({ problem, current }: { problem: view.Problem; current?: Ref }) {
  const { nextStep, command, subject, affected, affectedTotal } = problem
  const hasLogs = subject && (subject.resource === 'pods' || Object.hasOwn(workloadKinds, subject.resource))
  const shown = affected.slice(0, 4)
  return (
    <div className="problem-details">
      <p>
        <strong>Next step.</strong> {nextStep}
      </p>
      {command && <Command>{command}</Command>}
      <div className="row wrap">
        {subject && !(current && same(subject, current)) && (
          <ButtonLink href={objectLink(subject)} icon={ArrowRight}>
            Open {subject.kind}
          </ButtonLink>
        )}
        {hasLogs && command.startsWith('muster logs') && (
          <ButtonLink href={logsLink(subject)} icon={ScrollText}>
            View logs
          </ButtonLink>
        )}
        {shown.length > 0 && <span className="muted small">Affects</span>}
        {shown.map((object) => (
          <Link key={objectLink(object)} href={objectLink(object)} className="problem-affected">
            <Tag>
              {object.kind} {object.name}
            </Tag>
          </Link>
        ))}
        {affectedTotal > shown.length && <span className="muted small">and {affectedTotal - shown.length} more</span>}
      </div>
    </div>
  )
}

/** Lists problems with their explanations. The first one also shows its next step; the others expand. */
export const ProblemList = ({ problems, current }: { problems: view.Problem[]; current?: Ref }) => (
  <ul className="problems">
    {problems.map((problem, i) => (
      <li key={problem.id}>
        <details open={i === 0}>
          <summary>
            <Status health={problem.health} variant="icon" />
            <span className="problem-text">
              <span className="row wrap">
                <strong>{problem.title}</strong>
                {!current && problem.subject?.namespace && <Tag>{problem.subject.namespace}</Tag>}
              </span>
              <span className="muted">{problem.explanation}</span>
            </span>
            <span className="problem-since muted small">
              {problem.since && 'for '}
              <Age time={problem.since} />
            </span>
            <ChevronRight className="problem-chevron" />
          </summary>
          <Details problem={problem} current={current} />
        </details>
      </li>
    ))}
  </ul>
)

/** The problems that concern an object or one of its related objects. It renders nothing if there are none. */
export function ObjectProblems({ object, related = [] }: { object: Ref; related?: Ref[] }) {
  const problems = useProblems(object.namespace ?? '').data?.problems.filter(({ subject, affected }) =>
    [subject, ...affected].some((other) => [object, ...related].some((ref) => same(other, ref))),
  )
  if (!problems?.length) return null
  return (
    <Card flush>
      <ProblemList problems={problems} current={object} />
    </Card>
  )
}
