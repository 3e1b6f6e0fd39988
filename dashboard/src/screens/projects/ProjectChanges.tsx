import { ChevronRight, Layers } from 'lucide-react'
import type { history } from '../../api/messages'
import { count } from '../../lib/format'
import { ChangeItem, ChangeList } from '../../objects/Changes'
import { describeCommit, parseObject } from '../../objects/history'
import { Card } from '../../ui/Page'
import { Age } from '../../ui/Time'
import { isMarked, type Project, scopeOf } from './project'
import { groupByRun, type Run, revisionOf } from './runs'

/** One row for a run, which expands to its changes. */
function RunItem({ project, run }: { project: Project; run: Run }) {
  const [{ user, git, time }] = run
  const items = run.map((change) => (
    <ChangeItem key={change.id} change={change} namespace={scopeOf(project)} readOnly={project.kind === 'helm'} />
  ))
  const revision = revisionOf(run, project.record?.revisions)
  if (run.length === 1 && !revision) return items
  const objects = new Set(run.flatMap(({ entries }) => entries.map(({ kind, name }) => `${kind} ${name}`)))
  const verb = revision?.outcome === 'Failed' ? 'Failed to deploy' : 'Deployed'
  const details = revision?.changes.length ? revision.changes : [...objects]
  return (
    <li>
      <details>
        <summary className="activity-item">
          <span className="activity-icon">
            <Layers />
          </span>
          <span className="activity-text">
            <span>{revision ? `${verb} revision ${revision.number}` : `Changed ${count(objects.size, 'object')}`}</span>
            <span className="activity-detail">{git ? describeCommit(git) : details.slice(0, 5).join(' · ')}</span>
            <span className="activity-author activity-detail">
              <span className="truncate">{user && `by ${user.replace(/^system:serviceaccount:/, '')}`}</span>
            </span>
          </span>
          <span className="activity-time">
            <Age time={time} suffix=" ago" />
          </span>
          <ChevronRight className="activity-chevron" />
        </summary>
        <ol className="activity change-group">{items}</ol>
      </details>
    </li>
  )
}

export function ProjectChanges({ project }: { project: Project }) {
  // Each deployment creates and deletes pods that only pull images.
  const belongs = ({ resource, before, after }: history.Entry) =>
    resource !== 'pods' && isMarked(parseObject(after || before), project.markers)
  return (
    <Card flush>
      <ChangeList key={JSON.stringify(project.markers)} namespace={scopeOf(project)} only={belongs}>
        {(changes) => groupByRun(changes).map((run) => <RunItem key={run.at(-1)?.id} project={project} run={run} />)}
      </ChangeList>
    </Card>
  )
}
