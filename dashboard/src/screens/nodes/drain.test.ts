import type { Pod, Volume } from 'kubernetes-types/core/v1'
import type { LabelSelector } from 'kubernetes-types/meta/v1'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { ApiError } from '../../api/errors'
import { drain, type Eviction } from './evictions'
import { planPod } from './plan'

const api = vi.hoisted(() => ({ request: vi.fn(), listObjects: vi.fn(), patchObject: vi.fn(), apiPath: vi.fn() }))
vi.mock('../../api/http', () => ({
  ...api,
  query: (values: Record<string, string>) => `?${new URLSearchParams(values)}`,
}))
vi.mock('../../api/objects', () => ({ ...api, fieldManager: 'muster-dashboard' }))
vi.mock('../../api/streams', () => ({}))

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.resetAllMocks())

const pod = (kind: string, { phase = 'Running', volumes = [] as Volume[], annotations = {}, uid = '1' } = {}): Pod => ({
  metadata: {
    uid,
    namespace: 'shop',
    name: 'web',
    labels: { app: 'web' },
    annotations,
    ownerReferences: kind ? [{ apiVersion: 'apps/v1', kind, name: 'web', uid: '0', controller: true }] : [],
  },
  spec: { containers: [], volumes },
  status: { phase },
})
const volumes = [{ name: 'cache', emptyDir: {} }]
const noConsent = { force: false, deleteEmptyDirData: false }

test.each([
  [pod('ReplicaSet'), false, {}],
  [pod('ReplicaSet', { volumes }), false, { deleteEmptyDirData: true }],
  [pod(''), false, { force: true }],
  [pod('', { volumes, phase: 'Succeeded' }), false, {}],
  [pod('DaemonSet', { volumes }), true, {}],
  [pod('DaemonSet', { phase: 'Failed' }), false, {}],
  [pod('', { annotations: { 'kubernetes.io/config.mirror': '' } }), true, {}],
])('plans as kubectl does, case %#', (given, skipped, needs) => {
  expect(planPod(given)).toMatchObject({ skipped, needs: { ...noConsent, ...needs } })
})

test.each<[LabelSelector | undefined, number]>([
  [undefined, 0],
  [{}, 1],
  [{ matchLabels: { app: 'db' } }, 0],
  [{ matchExpressions: [{ key: 'app', operator: 'In', values: ['web'] }] }, 1],
  [{ matchExpressions: [{ key: 'tier', operator: 'NotIn', values: ['web'] }] }, 1],
  [{ matchExpressions: [{ key: 'app', operator: 'DoesNotExist' }] }, 0],
])('matches the budget %j', (selector, notes) => {
  const status = { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 }
  const budget = { metadata: { namespace: 'shop' }, spec: { selector }, status }
  expect(planPod(pod('ReplicaSet'), [budget]).notes).toHaveLength(notes)
})

function start(pods: Pod[]) {
  api.listObjects.mockResolvedValue(pods)
  const controller = new AbortController()
  let reported: Eviction[] = []
  const done = drain('node', noConsent, (pods) => (reported = pods), controller.signal)
  const after = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1000).then(() => reported[0]?.state)
  return { done, after, controller }
}

test('retries a blocked eviction, outlasts an outage, and ignores the replacement', async () => {
  api.request.mockRejectedValueOnce(new ApiError(429, 'budget'))
  const { done, after } = start([pod('StatefulSet')])
  expect(await after(4)).toBe('Blocked')
  api.listObjects.mockRejectedValue(new ApiError(0, 'down'))
  expect(await after(3)).toBe('Terminating')
  api.listObjects.mockResolvedValue([pod('StatefulSet', { uid: '2' })])
  expect(await after(1)).toBe('Evicted')
  await done
  expect(api.request).toHaveBeenCalledTimes(2)
})

test('stops when it is canceled', async () => {
  api.request.mockRejectedValue(new ApiError(429, 'budget'))
  const { done, after, controller } = start([pod('ReplicaSet')])
  await after(1)
  controller.abort()
  await after(10)
  await done
  expect(api.request).toHaveBeenCalledTimes(1)
})

test('gives up on a forbidden eviction', async () => {
  api.request.mockRejectedValue(new ApiError(403, 'forbidden'))
  const { done, after } = start([pod('ReplicaSet')])
  expect(await after(1)).toBe('Failed')
  expect(api.request.mock.calls[0]?.[0]).toContain('fieldManager=muster-dashboard')
  await done
})

test('evicts nothing if a pod lacks consent', async () => {
  await expect(start([pod('ReplicaSet'), pod('')]).done).rejects.toThrow('consent')
  expect(api.request).not.toHaveBeenCalled()
})
