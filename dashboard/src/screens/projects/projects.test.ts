import type { Pod } from 'kubernetes-types/core/v1'
import { expect, test } from 'vitest'
import type { history, view } from '../../api/messages'
import { groupByRun, type Run, revisionOf } from './runs'
import { shellsOf } from './shells'
import { stateAbove } from './state'

const problems = (...healths: view.Health[]) => healths.map((health) => ({ health }) as view.Problem)

test('a badge is never better than the problems below it', () => {
  const ready = { health: 'HEALTH_HEALTHY', status: 'Ready' } as const
  const drifted = { health: 'HEALTH_DEGRADED', status: 'Drifted' } as const
  const stopped = { health: 'HEALTH_INACTIVE', status: 'Stopped' } as const
  const failing = { health: 'HEALTH_FAILING', status: '' }
  expect(stateAbove(ready)).toEqual(ready)
  expect(stateAbove(ready, problems('HEALTH_DEGRADED'))).toEqual({ health: 'HEALTH_DEGRADED', status: '' })
  expect(stateAbove(ready, problems('HEALTH_DEGRADED', 'HEALTH_FAILING'))).toEqual(failing)
  expect(stateAbove(drifted, problems('HEALTH_DEGRADED'))).toEqual(drifted)
  expect(stateAbove(drifted, problems('HEALTH_FAILING'))).toEqual({ ...failing, status: 'Drifted' })
  expect(stateAbove({ ...drifted, status: 'Degraded' }, problems('HEALTH_FAILING'))).toEqual(failing)
  expect(stateAbove(stopped, problems('HEALTH_FAILING'))).toEqual(stopped)
})

const at = (second: number) => new Date(second * 1000).toISOString()
const change = (second: number, fields: object) =>
  ({ id: `${second}`, time: at(second), user: 'ann', command: '', ...fields }) as history.Change

test('the changes of one command or commit are one run', () => {
  const git = (commit: string) => ({ git: { source: 'site', commit } })
  const changes = [
    change(90, {}),
    change(80, {}),
    change(70, git('b')),
    change(60, git('a')),
    change(50, git('a')),
    change(40, { command: 'x' }),
    change(30, { command: 'x' }),
    change(20, { command: 'x', user: 'bob' }),
  ]
  const runs = groupByRun(changes)
  expect(runs.map((run) => run.map(({ id }) => id).join())).toEqual(['90', '80', '70', '60,50', '40,30', '20'])
  const revisions = [70, 29].map((second) => ({ number: second, time: at(second) }) as view.Revision)
  expect(revisionOf(runs[4] as Run, revisions)?.number).toBe(29)
  expect(revisionOf(runs[3] as Run, revisions)).toBeUndefined()
})

function pod(name: string, owner: string, status: object, metadata = {}): Pod {
  const ownerReferences = [{ apiVersion: '', uid: '', kind: 'ReplicaSet', name: owner, controller: true }]
  return {
    metadata: { name, ownerReferences, labels: { 'pod-template-hash': 'h' }, ...metadata },
    spec: { containers: [{ name: 'main' }] },
    status: { containerStatuses: [{ name: 'main', image: '', imageID: '', restartCount: 0, ready: false, ...status }] },
  }
}

test("a terminal is offered in the workload's running pods", () => {
  const running = { state: { running: {} } }
  const pods = [
    pod('unready', 'web-h', running),
    pod('ready', 'web-h', { ...running, ready: true }),
    pod('crashed', 'web-h', { state: { waiting: { reason: 'CrashLoopBackOff' } } }),
    pod('terminating', 'web-h', running, { deletionTimestamp: at(1) }),
    pod('foreign', 'web-admin-h', running),
  ]
  const web = { resource: 'deployments.apps', kind: 'Deployment', namespace: 'a', name: 'web' }
  expect(shellsOf(web, pods).map(({ pod }) => pod)).toEqual(['ready', 'unready'])
})
