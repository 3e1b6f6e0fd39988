import { expect, test } from 'vitest'
import type { recovery } from '../../api/messages'
import { formatDateTime } from '../../lib/format'
import { applicationTarget, commandOf, deletedOf, describeData, describeExpiry, targetOf } from './moments'

const moment = (fields: Partial<recovery.Moment>, ...points: Partial<recovery.Point>[]) =>
  ({ ...fields, points: points.map((point) => ({ bytes: '0', ...point })) }) as recovery.Moment

const shop = applicationTarget({ namespace: 'apps', name: 'shop' })

test('a workload is restored with its application', () => {
  const ref = { resource: 'statefulsets.apps', namespace: 'apps', name: 'db' }
  const annotated = (annotations: Record<string, string>) => ({ metadata: { namespace: 'apps', annotations } })
  expect(targetOf(ref, annotated({ 'muster.io/inventory': 'apps/shop' }))).toEqual(shop)
  expect(targetOf(ref, annotated({ 'meta.helm.sh/release-name': 'shop' }))).toEqual(shop)
  expect(targetOf(ref, {})).toEqual({ namespace: 'apps', kind: 'statefulset', name: 'db' })
  expect(targetOf({ ...ref, resource: 'jobs.batch' }, {})).toBeUndefined()
})

test('lists deleted applications by their last deletion', () => {
  const timeline = (name: string, deleted: boolean, ...moments: recovery.Moment[]) => ({
    target: { ...shop, name },
    deleted,
    moments,
    record: '',
  })
  const deletion = (time: string) => moment({ occasion: 'OCCASION_DELETION', time })
  const backup = moment({ occasion: 'OCCASION_BACKUP', time: '2027-01-09T00:00:00Z' })
  const rows = deletedOf([
    timeline('orphan', true, moment({})),
    timeline('early', true, backup, deletion('2027-01-01T00:00:00Z')),
    timeline('deployed', false, deletion('2027-01-03T00:00:00Z')),
    timeline('late', true, deletion('2027-01-02T00:00:00Z')),
  ])
  expect(rows.map(({ target }) => target.name)).toEqual(['late', 'early', 'orphan'])
})

test('says that a restore point is empty only if all of its volumes are', () => {
  const empty = { claim: 'uploads', empty: true }
  expect(describeData(moment({}, empty))).toBe('Volume: uploads (no files)')
  expect(describeData(moment({}, { claim: 'data' }, empty))).toBe('Volumes: data, uploads')
  expect(describeData(moment({}, ...Array(4).fill({ bytes: '512' })))).toMatch(/^4 volumes \(2.*KiB\)$/)
})

test('a restore point expires with its first volume', () => {
  const first = '2027-01-02T00:00:00Z'
  const points = [{ expires: '2027-01-03T00:00:00Z' }, {}, { expires: first }]
  expect(describeExpiry(moment({}, ...points))).toBe(`Kept until ${formatDateTime(first)}`)
  expect(describeExpiry(moment({ unavailable: 'Evicted.' }, ...points))).toBe('')
})

test('names a target as the CLI does', () => {
  expect(commandOf(shop, 'k3x7w2ma')).toBe('muster restore shop -n apps --at k3x7w2ma')
  expect(commandOf({ ...shop, kind: 'pvc' }, 'k3x7w2ma')).toBe('muster restore pvc/shop -n apps --at k3x7w2ma')
})
