// TestGitForm in integration/e2e/dashboard serves a repository, and describes it in TEST_REPOSITORY.
import type { Page } from '@playwright/test'
import { button, callMethod, canI, dialog, expect, forEachUser, kubectl, test } from './fixtures'
import {
  choose,
  confirm,
  expectDone,
  expectProjectPage,
  field,
  inspect,
  link,
  pasteVariables,
  reviewAndDeploy,
  watchSecret,
} from './forms'

type Repository = Record<'control' | 'https' | 'ssh' | 'username' | 'token' | 'ca' | 'fingerprint', string>

const tag = '@git'
const repository: Repository = JSON.parse(process.env.TEST_REPOSITORY ?? '{}')

test.describe.configure({ timeout: 300_000 })

const control = async (page: Page, action: 'commit' | 'authorize', data: string) =>
  expect(await page.request.post(`${repository.control}/${action}`, { data })).toBeOK()

const composeFile = (version: string) => `services:
  app:
    image: busybox
    command: [sleep, "9999"]
    restart: always
    stop_grace_period: 1s
    environment: {TEXT: "${version} \${GREETING:-none}"}
`

const expectText = (namespace: string, text: string) =>
  expect(() => {
    expect(kubectl(['-n', namespace, 'exec', 'deploy/app', '--', 'sh', '-c', 'echo $TEXT'])).toBe(text)
  }).toPass({ timeout: 30_000 })

test('adds, syncs, edits, stops and deletes a source over HTTPS', { tag }, async ({ page, namespace }) => {
  const expectNoLeak = watchSecret(page, repository.token)
  await control(page, 'commit', composeFile('v1'))
  await page.goto(`/deploy?ns=${namespace}`)
  await button(page, 'Git').click()
  await field(page, 'Repository URL').fill(repository.https)
  await field(page, 'User name').fill(repository.username)
  await field(page, 'Token or password').fill('mistyped')
  await inspect(page, 'git-form')
  await page.getByText('More options').click()
  await field(page, 'CA certificates').fill(repository.ca)
  await button(page, 'Review changes').click()
  await expect(dialog(page)).toContainText('This creates shop')
  await expect(dialog(page)).not.toContainText(new RegExp(`mistyped|${btoa('mistyped')}`))
  await inspect(page, 'git-review')
  expect(kubectl(['-n', namespace, 'get', 'deployments,secrets', '-oname'])).toBe('')
  await confirm(page, 'Deploy')
  await expect(page.getByRole('heading', { name: 'shop needs attention' })).toBeVisible({ timeout: 100_000 })
  await inspect(page, 'git-failed')
  await button(page, 'Back to the form').click()
  await field(page, 'Token or password').fill(repository.token)
  await expectNoLeak()
  await reviewAndDeploy(page)
  await expectProjectPage(page, 'shop')
  await expectText(namespace, 'v1 none')

  await control(page, 'commit', composeFile('v2'))
  await button(page, 'Sync').click()
  await expect(page.getByText('Synced shop.')).toBeVisible()
  await expectText(namespace, 'v2 none')

  // The source keeps its token and its CA.
  await link(page, 'Edit source').click()
  await expect(field(page, 'Token or password')).toHaveValue('')
  await pasteVariables(page, 'GREETING=hello')
  await reviewAndDeploy(page)
  await expectProjectPage(page, 'shop')
  await expectText(namespace, 'v2 hello')

  await button(page, 'Stop').click()
  await confirm(page, 'Stop')
  await expectDone(page, 'Stopped shop')
  await expect(button(page, 'Resume')).toBeVisible()
  await button(page, 'Start').click()
  await confirm(page, 'Start')
  await expect(page.getByText('Started shop.')).toBeVisible()
  await expect(button(page, 'Sync')).toBeVisible()

  await choose(page, 'Delete')
  await expect(button(page, 'Delete')).toBeEnabled()
  await inspect(page, 'git-delete')
  await confirm(page, 'Delete')
  await expectDone(page, 'Deleted shop')
  expect(kubectl(['-n', namespace, 'get', 'deployments', '-oname'])).toBe('deployment.apps/app')
  await expectNoLeak()
})

test('confirms the host keys, and shows the deploy key for SSH', { tag }, async ({ page, namespace }) => {
  await control(page, 'commit', composeFile('v3'))
  await page.goto(`/deploy?mode=git&ns=${namespace}`)
  await field(page, 'Repository URL').fill(repository.ssh)
  await reviewAndDeploy(page)
  await expect(page.getByText(repository.fingerprint, { exact: true })).toBeVisible({ timeout: 100_000 })
  const key = await page.getByRole('figure', { name: 'Deploy key' }).innerText()
  await expect(page.locator('.notice.bad')).toBeHidden()
  await inspect(page, 'git-deploy-key')

  // The user forgets to add the key at first.
  await button(page, 'Trust the host keys and deploy').click()
  await expect(page.locator('.notice.bad')).toContainText('rejected the SSH key')
  await control(page, 'authorize', key)
  await button(page, 'Try again').click()
  await expectProjectPage(page, 'shop')
  await expectText(namespace, 'v3 none')
})

forEachUser(
  (user) => {
    test('cannot add a source, which needs a RoleBinding', { tag }, async ({ page, namespace }) => {
      expect(canI(user, ['create', 'rolebindings', '-n', namespace])).toBe(false)
      await page.goto(`/deploy?mode=git&ns=${namespace}`)
      await field(page, 'Repository URL').fill(repository.https)
      await expect(button(page, 'Review changes')).toBeDisabled()
      const request = { name: 'shop', namespace, settings: { url: repository.https } }
      const response = await callMethod(page, 'muster.project.v1.ProjectService/AddGitSource', request)
      expect(await response.text()).toMatch(/"code":\s*403/)
      expect(kubectl(['-n', namespace, 'get', 'deployments,secrets', '-oname'])).toBe('')
    })
  },
  ['viewer', 'editor'],
)
