import { expect, test, vi } from 'vitest'
import type { view } from '../api/messages'
import { arrange, newAction } from './actions'

vi.mock('../api/session', () => ({}))

const web = { resource: 'deployments.apps', kind: 'Deployment', namespace: 'shop', name: 'web' }
const pod = { resource: 'pods', kind: 'Pod', namespace: 'shop', name: 'web-1' }
const project = { resource: 'compose', kind: 'Compose project', namespace: 'shop', name: 'blog' }

const labels = (actions: view.Action[], page?: string) => arrange(actions, page).buttons.map(({ label }) => label)

test('a repair precedes the links, and the logs appear once', () => {
  const actions = [
    newAction('ACTION_KIND_LOGS', web),
    newAction('ACTION_KIND_LOGS', pod),
    newAction('ACTION_KIND_ROLL_BACK', project),
    { ...newAction('ACTION_KIND_START', project), part: 'db' },
  ]
  expect(labels(actions)).toEqual(['Roll back', 'Start db', 'View logs'])
})

test('no link leads to the current page, or repeats another link', () => {
  const actions = [
    newAction('ACTION_KIND_EXPLAIN', pod),
    newAction('ACTION_KIND_OPEN', pod),
    newAction('ACTION_KIND_OPEN', web),
  ]
  expect(labels(actions, '/applications/deployments.apps/shop/web')).toEqual(['Open Pod'])
})

test('only an action without a button shows its command', () => {
  const actions = [
    { ...newAction('ACTION_KIND_SYNC', project), command: 'muster git sync blog' },
    { ...newAction('ACTION_KIND_UNSPECIFIED'), command: 'muster machine doctor a' },
    { ...newAction('ACTION_KIND_OF_A_NEWER_SERVER' as view.ActionKind), command: 'muster new' },
    newAction('ACTION_KIND_UNSPECIFIED'),
  ]
  expect(arrange(actions).commands).toEqual(['muster machine doctor a', 'muster new'])
})
