import { expect, test } from 'vitest'
import { toChoice, toGrants } from './roles'

const grant = (role: string, namespace = '', custom = false) => ({ role, namespace, custom })

test.each([
  [
    [grant('edit', 'b'), grant('edit', 'a'), grant('edit', 'a')],
    [grant('edit', 'a'), grant('edit', 'b')],
  ],
  [[grant('view'), grant('view', 'a')], [grant('view')]],
  [[grant('cluster-admin')], [grant('cluster-admin')]],
  [[grant('cluster-admin', 'a')], [grant('admin', 'a')]],
  [[grant('admin', 'a', true)], []],
])('an unchanged dialog grants no more than %j', (current, submitted) => {
  expect(toGrants(toChoice(current))).toEqual(submitted)
})
