import { expect, test } from 'vitest'
import type { history } from '../../api/messages'
import { describeRevisions } from './revisions'

const template = (image: string) => ({ spec: { containers: [{ name: 'main', image }] } })
const revision = (number: number, image: string) => ({
  name: '',
  number,
  created: 'then',
  cause: '',
  template: template(image),
})
const encode = (image: string, replicas = 1) => btoa(JSON.stringify({ spec: { replicas, template: template(image) } }))
const change = (user: string, before: string, after: string) =>
  ({
    user,
    time: 'now',
    entries: [{ action: 'ACTION_UPDATE', before, after, changedKeys: [] }],
  }) as unknown as history.Change

test('a revision has the author of its rollout, and not of a later change', () => {
  const changes = [change('bob', encode('web:2'), encode('web:2', 3)), change('ann', encode('web:1'), encode('web:2'))]
  expect(describeRevisions([revision(2, 'web:2'), revision(1, 'web:1')], changes, 'HEALTH_FAILING')).toMatchObject([
    { author: 'ann', time: 'now', outcome: 'Unhealthy', changes: ['image: web:1 → web:2'] },
    { author: '', time: 'then', outcome: 'Replaced', changes: ['image web:1'] },
  ])
})
