// These tests need TEST_PRIVATE_IMAGE, a copy of busybox in a registry that requires the login below.
import type { Page } from '@playwright/test'
import { button, dialog, expect, forEachUser, kubectl, muster, test } from './fixtures'
import { confirm, expectProjectPage, field, inspect, link, paste, reviewAndDeploy, watchSecret } from './forms'

const tag = '@registry'
const image = `${process.env.TEST_PRIVATE_IMAGE}`
const [registry = ''] = image.split('/')
const password = 'correct-horse'

test.describe.configure({ timeout: 240_000 })

const compose = `name: private
services:
  app: {image: "${image}", command: [sleep, "9999"], restart: always, stop_grace_period: 1s}
`

async function save(page: Page, fields: Record<string, string>) {
  for (const [name, value] of Object.entries(fields)) await dialog(page).getByLabel(name, { exact: true }).fill(value)
  await confirm(page, 'Save')
}

const login = { 'User name': 'robot', 'Password or token': password }

const podStates = (namespace: string) => () =>
  kubectl(['get', 'pods', '-n', namespace, '-l', 'app=web', '--no-headers'])

test('a login precedes its namespace, and serves a Compose project', { tag }, async ({ page, expectedErrors }) => {
  expectedErrors.push(/status of 404.*\/namespaces\/private/)
  const expectNoLeak = watchSecret(page, password)
  await link(page, 'Registry logins').click()
  await button(page, 'Add a login').click()
  await field(page, 'Namespace').fill('private')
  await field(page, 'Registry').fill(image)
  await field(page, 'User name').fill('robot')
  await expect(field(page, 'Registry')).toHaveAccessibleDescription(/Enter a hostname/)
  await inspect(page, 'registry-dialog')
  await save(page, { Registry: `https://${registry}/`, ...login })
  await expect(page.getByRole('row', { name: registry })).toContainText('robot')
  await inspect(page, 'registry-list')

  await page.goto('/deploy?mode=compose')
  await paste(page, 'Compose file', compose)
  await reviewAndDeploy(page)
  await expectProjectPage(page, 'private')
  const pods = () => kubectl(['get', 'pods', '-n', 'private', '-oname', '--field-selector=status.phase=Running'])
  const before = pods()

  await link(page, 'Registry logins').click()
  await button(page, 'Replace').click()
  await expect(field(page, 'Password or token')).toHaveValue('')
  await save(page, login)
  await expect(dialog(page)).toBeHidden()
  expect(pods()).toBe(before)
  expect(muster(['status', '-n', 'private', '-o', 'json'])).not.toContain('Drift')
  await expectNoLeak()
})

test('a failed pull offers a login', { tag }, async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/status of 404.*\/secrets\/registry-logins/)
  await page.goto(`/deploy?mode=compose&ns=${namespace}`)
  await paste(page, 'Compose file', compose)
  await reviewAndDeploy(page)
  await expect(button(page, 'Add a registry login')).toBeVisible({ timeout: 90_000 })
  await inspect(page, 'registry-pull-failed')
  await button(page, 'Add a registry login').click()
  await expect(field(page, 'Registry')).toHaveValue(registry)
  await save(page, login)
  await button(page, 'Try again').click()
  await expectProjectPage(page, 'private')
})

forEachUser(() => {
  test('a waiting pod recovers when its login is corrected', { tag }, async ({ page, namespace, expectedErrors }) => {
    expectedErrors.push(/status of 404.*\/secrets\/registry-logins/)
    kubectl(['create', 'deployment', 'web', '-n', namespace, `--image=${image}`, '--', 'sleep', '9999'])
    await expect.poll(podStates(namespace)).toMatch(/ErrImagePull|ImagePullBackOff/)
    await page.reload() // The editor logged in before it had a role in any namespace.
    await link(page, 'Registry logins').click()
    await button(page, 'Add a login').click()
    await save(page, { Registry: registry, ...login, 'Password or token': 'wrong' })
    await expect(page.getByText('Retrying 1 waiting pod')).toBeVisible()
    await expect.poll(podStates(namespace)).toMatch(/^\S+ +0\/1 +(ErrImagePull|ImagePullBackOff)[^\n]*$/)

    kubectl([
      'run',
      'bare',
      '-n',
      namespace,
      `--image=${image}`,
      '--overrides={"spec":{"imagePullSecrets":[{"name":"own"}]}}',
    ])
    await expect.poll(() => kubectl(['get', 'pod', 'bare', '-n', namespace])).toMatch(/ErrImagePull|ImagePullBackOff/)
    await button(page, 'Replace').click()
    await save(page, login)
    await expect(dialog(page)).toContainText('1 waiting pod cannot use the login: bare')
    await inspect(page, 'registry-unaffected')
    await confirm(page, 'Close')
    await expect.poll(podStates(namespace)).toMatch(/1\/1 +Running/)

    await button(page, 'Remove').click()
    await confirm(page, 'Remove')
    await expect(page.getByText('No registry logins')).toBeVisible()
  })
}, ['editor'])
