// The rows of an application's page: its services and its revisions.
import type { Page } from '@playwright/test'
import { button, dialog, expect, forEachUser, kubectl, muster, test } from './fixtures'
import { confirm, expectDone, field, inspect, link } from './forms'
import { apply } from './projects'

const tag = '@compose'

test.describe.configure({ timeout: 300_000 })

const composeFile = (key: string, command = 'sleep, "9999"') => `name: notes
services:
  web:
    image: busybox
    command: [sh, -c, "echo web is up; exec httpd -f -p 80"]
    environment: [KEY=${key}]
    expose: [80]
    restart: always
    stop_grace_period: 1s
    deploy: {replicas: 2}
  job_queue:
    image: busybox
    command: [${command}]
    restart: always
    stop_grace_period: 8s
`

const compose = (namespace: string, input: string, ...args: string[]) =>
  muster(['compose', '-f', '-', '-n', namespace, ...args], { input })
const up = (namespace: string, input: string) =>
  compose(namespace, input, 'up', '--docker-volumes=ignore', '--domain', `web=${namespace}.localhost`)

const containers = (namespace: string, service: string) =>
  kubectl(['-n', namespace, 'get', 'pods', '-l', `app.kubernetes.io/name=${service}`, '-ojsonpath={..containerID}'])

const badge = (page: Page) => page.locator('.page-header .status')
const row = (page: Page, name: string) =>
  page.getByRole('table', { name: 'Services' }).getByRole('row', { name: new RegExp(`^${name}`) })
const revisions = (page: Page) => page.getByRole('table', { name: 'Revisions' }).locator('tbody tr')

test('works on each service of a project', { tag }, async ({ page, namespace }) => {
  up(namespace, composeFile('old'))
  up(namespace, composeFile('new'))
  await page.goto(`/projects/compose/${namespace}/notes`)
  await expect(row(page, 'web')).toContainText(/Ready.*2\/2 ready.*localhost.*\d (KiB|MiB)/, { timeout: 90_000 })
  await expect(revisions(page)).toHaveText([/^2Succeeded.*CLI.*web: variables KEY/, /^1Succeeded.*Roll back/])
  await inspect(page, 'application-project')

  await test.step('a restart affects one service, and is no drift', async () => {
    const [web, queue] = [containers(namespace, 'web'), containers(namespace, 'job-queue')]
    await button(page, 'Restart job-queue').click()
    await confirm(page, 'Restart')
    await expectDone(page, 'Restarted job-queue')
    expect(containers(namespace, 'job-queue')).not.toBe(queue)
    expect(containers(namespace, 'web')).toBe(web)
    await expect(badge(page)).toHaveText('Ready')
    await expect(revisions(page)).toHaveCount(2)
  })

  await test.step('a stopped service has no count, and starts from its row', async () => {
    compose(namespace, composeFile('new'), 'stop', 'job_queue')
    await expect(badge(page)).toHaveText('PartlyStopped')
    await expect(row(page, 'job-queue')).not.toContainText('ready')
    await expect(button(page, 'Terminal in job-queue')).toBeDisabled()
    await inspect(page, 'application-stopped')
    await button(page, 'Start job-queue').click()
    await expect(page.getByText('Started job-queue.')).toBeVisible()
  })

  await test.step('a deployment is one row of the changes', async () => {
    await page.getByRole('tab', { name: 'Changes' }).click()
    await expect(page.getByText('Deployed revision 1')).toHaveCount(1)
    await expect(page.getByText('Created Deployment web')).toBeHidden()
    await inspect(page, 'application-changes')
  })

  await test.step('domains and variables are one click away', async () => {
    await page.getByRole('tab', { name: 'Domains' }).click()
    await expect(page.getByRole('tabpanel')).toContainText(`${namespace}.localhost`)
    await page.getByRole('tab', { name: 'Variables' }).click()
    await expect(page.getByRole('region', { name: 'Variables' })).toBeVisible()
    await page.getByRole('tab', { name: 'Overview' }).click()
  })

  await test.step('logs and terminals open in the dock', async () => {
    await button(page, 'Logs of web').click()
    await expect(page.getByText('web is up').first()).toBeVisible()
    await button(page, 'Terminal in web').click()
    await expect(field(page, 'Pod').getByRole('option')).toHaveCount(2)
    await confirm(page, 'Open terminal')
    await expect(page.locator('.xterm-rows')).toContainText('#')
    await page.keyboard.type('echo "$KEY"-value\n')
    await expect(page.locator('.xterm-rows')).toContainText('new-value')
    await inspect(page, 'application-terminal')
  })
})

test('shows a failed revision below its problem', { tag }, async ({ page, namespace }) => {
  up(namespace, composeFile('old'))
  expect(() => up(namespace, composeFile('old', 'sh, -c, "echo no license; exit 3"'))).toThrow()
  await page.goto(`/projects/compose/${namespace}/notes`)
  await expect(page.locator('.problems')).toContainText('no license', { timeout: 90_000 })
  await expect(badge(page)).not.toHaveText('Ready')
  // The previous pod ends only if the new container was ready for a moment.
  await expect(row(page, 'job-queue')).toContainText(/UpdateFailing1\/1 ready|0\/1 ready/)
  await expect(revisions(page).first()).toContainText('Failed')
  await inspect(page, 'application-failing')
  await button(page, 'Roll back to revision 1').click()
  await confirm(page, 'Roll back')
  await expect(revisions(page).first()).toContainText(/^3Succeeded.*rollback to 1/, { timeout: 90_000 })
})

function sleeper(namespace: string) {
  const labels = { app: 'api' }
  const containers = [{ name: 'main', image: 'busybox', imagePullPolicy: 'IfNotPresent', command: ['sleep', '9999'] }]
  const template = { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 1 } }
  const spec = { selector: { matchLabels: labels }, template }
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { namespace, name: 'api' }, spec }
}

test('lists the revisions of a single workload', { tag }, async ({ page, namespace }) => {
  apply([sleeper(namespace)])
  kubectl(['-n', namespace, 'set', 'env', 'deploy/api', 'MODE=fast'])
  await page.goto(`/applications/deployments.apps/${namespace}/api`)
  await expect(row(page, 'api')).toContainText('1/1 ready')
  await inspect(page, 'application-workload')
  await page.getByRole('tab', { name: 'Revisions' }).click()
  await expect(revisions(page)).toHaveText([/^2Succeeded.*by .*MODE/, /^1Replaced.*by .*image busybox/])
  await inspect(page, 'application-workload-revisions')
  await button(page, 'Roll back to revision 1').click()
  await expect(dialog(page).getByRole('radio', { name: /Revision 1/ })).toBeChecked()
})

test('has a page for manifests', { tag }, async ({ page, namespace }) => {
  muster(['apply', '-f', '-', '-n', namespace, '--prune', 'shop'], {
    input: JSON.stringify(sleeper(namespace)),
  })
  await page.goto(`/applications/deployments.apps/${namespace}/api`)
  await link(page, 'Application shop').click()
  await expect(revisions(page)).toHaveCount(1)
  await button(page, 'Restart api').click()
  await confirm(page, 'Restart')
  await expect(page.getByText('Restarting api.')).toBeVisible()
  await expect(badge(page)).toHaveText('Ready')
  await inspect(page, 'application-manifests')
})

forEachUser(() => {
  test('reads the logs of a service, and nothing else', { tag }, async ({ page, namespace }) => {
    up(namespace, composeFile('old'))
    await page.goto(`/projects/compose/${namespace}/notes`)
    for (const name of ['Restart web', 'Terminal in web']) await expect(button(page, name)).toBeDisabled()
    await button(page, 'Logs of web').click()
    await expect(page.getByText('web is up').first()).toBeVisible()
  })
}, ['viewer'])
