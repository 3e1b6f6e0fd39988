import { expect, test } from 'vitest'
import type { history } from '../api/messages'
import { describeCommit, mergeChanges, parseObject, summarize } from './history'

const encode = (object: object) => btoa(JSON.stringify(object))
const update = (before: object, after: object) =>
  ({
    action: 'ACTION_UPDATE',
    before: encode(before),
    after: encode(after),
    changedKeys: [] as string[],
  }) as history.Entry
const pod = (...containers: object[]) => ({ spec: { containers } })

test.each([
  [
    pod({ name: 'a', image: 'example.com/web:1' }),
    pod({ name: 'a', image: 'example.com/web:2' }),
    'image: web:1 → web:2',
  ],
  [pod({ name: 'a' }), pod({ name: 'b' }, { name: 'a' }), 'containers: added b'],
  [pod({ env: [{ name: 'X', value: '1' }] }), pod({ env: [{ name: 'X', value: '2' }] }), 'X: 1 → 2'],
  [{ spec: {} }, { spec: { annotations: { 'kubectl.kubernetes.io/restartedAt': 'now' } } }, 'restarted'],
  [{ data: { file: 'a\nb' } }, { data: { file: 'a\nc' } }, 'file changed'],
  [{ spec: { replicas: 1 }, status: { a: 1 } }, { spec: { replicas: 0 }, status: { a: 2 } }, 'replicas: 1 → 0'],
  [{}, { data: { a: 1, b: 2, c: 3, d: 4 } }, 'a: none → 1, b: none → 2, c: none → 3, and 1 more'],
])('summarizes update %#', (before, after, summary) => expect(summarize(update(before, after))).toBe(summary))

test('hides the values of a Secret, and marks the changed keys', () => {
  const secret = parseObject(encode({ apiVersion: 'v1', kind: 'Secret', data: { a: 'YQ==', b: '' } }), ['b'])
  expect(secret).toHaveProperty('data', { a: '(hidden)', b: '(new value)' })
})

test('joins the parts of a change', () => {
  const part = (id: string, ...revisions: string[]) =>
    ({ id, entries: revisions.map((revision) => ({ revision })) }) as history.Change
  expect(mergeChanges([part('9', '9'), part('10', '11'), part('10', '10', '11')])).toEqual([
    part('10', '10', '11'),
    part('9', '9'),
  ])
})

test('names the commit behind a change', () => {
  const git = { source: 'shop/site', commit: '0123456789', imageUpdate: false }
  expect(describeCommit(git)).toBe('Commit 0123456 of shop/site')
  expect(describeCommit({ ...git, imageUpdate: true })).toBe('Image update at commit 0123456 of shop/site')
})
