import type { history, view } from '../../api/messages'
import { parseObject, summarize } from '../../objects/history'
import { equal } from '../edit/merge'
import { images, podTemplate, type Revision } from './workload'

/** Kubernetes keeps no result of a rollout, so only the current revision and checked rollouts have one. */
function outcomeOf({ rollout }: Revision, health: view.Health | undefined, current: boolean) {
  if (rollout?.phase === 'RolledBack' || rollout?.phase === 'Halted') return 'Failed'
  if (rollout?.phase === 'Succeeded') return 'Succeeded'
  if (!current) return 'Replaced'
  if (health === 'HEALTH_FAILING' || health === 'HEALTH_DEGRADED') return 'Unhealthy'
  return health === 'HEALTH_HEALTHY' || health === 'HEALTH_INACTIVE' ? 'Succeeded' : ''
}

/** Joins a workload's revisions with the changes that have last rolled them out. Both lists begin with the newest. */
export function describeRevisions(
  revisions: Revision[],
  changes: history.Change[],
  health: view.Health | undefined,
): view.Revision[] {
  const templateOf = (encoded: string) => podTemplate(parseObject(encoded) ?? {})
  const rollouts = changes
    .flatMap((change) => change.entries.map((entry) => ({ change, entry, template: templateOf(entry.after) })))
    .filter(({ entry, template }) => !equal(templateOf(entry.before), template))
  return revisions.map((revision, i) => {
    const { change, entry } = rollouts.find(({ template }) => equal(template, revision.template)) ?? {}
    return {
      number: revision.number,
      time: change?.time ?? revision.created,
      author: change?.user ?? '',
      origin: revision.cause,
      outcome: outcomeOf(revision, health, i === 0),
      changes: [(entry && summarize(entry)) || `image ${images(revision.template)}`],
      changesTotal: 1,
    }
  })
}
