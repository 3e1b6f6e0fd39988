import { ChevronRight } from 'lucide-react'
import type { ReactNode } from 'react'
import type { project } from '../../../api/messages'
import { DiffLines } from '../../../objects/Diff'
import { Dialog } from '../../../ui/Dialog'
import { Notice } from '../../../ui/States'
import { Notes, Warnings } from '../../projects/actions/RunReport'
import type { Run } from '../../projects/actions/run'
import { composeChanges, sourceChanges } from './changes'

const linesOf = (diff: string) =>
  diff
    .trimEnd()
    .split('\n')
    .map((line) => (line.startsWith('@@') ? '…' : line))

/** A deletion must not be overlooked below a long diff. */
const deletionsFirst = (changes: project.Change[]) =>
  changes.toSorted((a, b) => Number(b.verb === 'delete') - Number(a.verb === 'delete'))

/** A new object's diff is folded, because it only repeats the user's input. */
function ChangeItem({ change: { verb, subject, diff } }: { change: project.Change }) {
  const title = (
    <>
      <strong className={`deploy-verb ${verb}`}>{verb}</strong> <span className="grow">{subject}</span>
    </>
  )
  if (!diff) return <li className="row">{title}</li>
  return (
    <li>
      <details open={verb !== 'create'}>
        <summary className="row">
          {title}
          <ChevronRight />
        </summary>
        <DiffLines title={subject} lines={linesOf(diff)} />
      </details>
    </li>
  )
}

interface Props {
  /** A dry run that has succeeded. */
  run: Run
  /** Whether the user has set out to change an existing project. */
  updating: boolean
  isSource?: boolean
  deploy(): void
  children?: ReactNode
}

export function ProjectReview({ run, updating, isSource, deploy, children }: Props) {
  const { name, namespace, exists, confirmation } = run.result ?? {}
  const changes = isSource ? sourceChanges(run.result) : composeChanges(run.result)
  const collides = exists && !updating
  return (
    <Dialog
      title="Review changes"
      wide
      action={{ label: collides ? `Update ${name}` : 'Deploy', danger: collides, run: async () => void deploy() }}
    >
      <p>
        This {exists ? 'updates' : 'creates'} <strong>{name}</strong> in the namespace <strong>{namespace}</strong>.{' '}
        {changes.length === 0 ? 'No object changes.' : 'Nothing has changed yet.'}
      </p>
      {collides && (
        <Notice tone="warn">
          {name} already exists. Your input replaces its settings and variables, and uses its volumes. To keep both,
          choose another name and namespace.
        </Notice>
      )}
      {confirmation && (
        <Notice tone="warn">
          <p className="run-text">{confirmation.text}</p>
        </Notice>
      )}
      <Warnings run={run} />
      {children}
      <Notes run={run} />
      {changes.length > 0 && (
        <ul className="run-list deploy-changes" aria-label="Changes">
          {deletionsFirst(changes).map((change) => (
            <ChangeItem key={`${change.verb} ${change.subject}`} change={change} />
          ))}
        </ul>
      )}
    </Dialog>
  )
}
