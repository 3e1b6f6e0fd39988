import { expect, test } from 'vitest'
import { ownerWarning } from '../screens/edit/objects'
import { applicationOf } from './application'

const labels = { 'app.kubernetes.io/managed-by': 'muster-compose', 'app.kubernetes.io/part-of': 'shop' }
const annotations = { 'muster.io/inventory': 'muster-git/site' }
const job = { apiVersion: 'batch/v1', kind: 'CronJob', name: 'backup', uid: '1', controller: true }

test.each([
  [{ labels }, { resource: 'compose', namespace: 'a', name: 'shop' }],
  [
    { labels, annotations },
    { resource: 'manifests', namespace: 'muster-git', name: 'site' },
  ],
  [{ labels: { 'app.kubernetes.io/part-of': 'shop' } }, undefined],
  [{ labels: { ...labels, 'com.docker.compose.oneoff': 'True' } }, undefined],
  [{ labels, ownerReferences: [job] }, undefined],
  [{ annotations: { 'muster.io/inventory': 'site' } }, undefined],
])('finds the application of %j', (metadata, application) =>
  expect(applicationOf({ metadata: { namespace: 'a', ...metadata } })).toEqual(application),
)

test("warns that a change to an application's object is drift", () => {
  expect(ownerWarning({ metadata: { labels } })).toMatch(/project shop.* drift/)
  expect(ownerWarning({ metadata: { annotations } })).toMatch(/manifests.* drift/)
})
