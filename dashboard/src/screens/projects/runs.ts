import type { history, view } from '../../api/messages'

/** The changes of one command or of one commit, newest first. */
export type Run = [history.Change, ...history.Change[]]

const runOf = ({ id, command, git, user }: history.Change) =>
  git ? `${git.source} ${git.commit} ${git.imageUpdate}` : `${user} ${command || id}`

/** Joins consecutive changes that belong together, because a deployment writes its objects in many requests. */
export function groupByRun(changes: history.Change[]): Run[] {
  const runs: Run[] = []
  for (const change of changes) {
    const last = runs.at(-1)
    if (last && runOf(last[0]) === runOf(change)) last.push(change)
    else runs.push([change])
  }
  return runs
}

/** Returns the revision that a run has deployed. A revision's time is cut to seconds. */
export function revisionOf(run: Run, revisions: view.Revision[] = []) {
  const times = run.map(({ time }) => Date.parse(time ?? ''))
  return revisions.find(
    ({ time = '' }) => Date.parse(time) >= Math.min(...times) - 2000 && Date.parse(time) <= Math.max(...times),
  )
}
