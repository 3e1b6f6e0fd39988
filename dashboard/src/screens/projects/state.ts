import type { view } from '../../api/messages'

const severities: view.Health[] = ['HEALTH_DEGRADED', 'HEALTH_FAILING']

/** Returns the state for the badge above a list of problems, which is never better than the worst of them. */
export function stateAbove({ health, status }: Pick<view.Row, 'health' | 'status'>, problems: view.Problem[] = []) {
  const worst = severities.findLast((severity) => problems.some((problem) => problem.health === severity))
  if (!worst || health === 'HEALTH_INACTIVE' || health === 'HEALTH_FAILING') return { health, status }
  // A word such as Drifted names the failure. Without a word, the badge names the health.
  const namesFailure = health === 'HEALTH_DEGRADED' && status !== 'Degraded'
  return { health: worst, status: namesFailure ? status : '' }
}
