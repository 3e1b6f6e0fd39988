import type { Page } from '@playwright/test'
import { button, dialog, expect, expectAccessible, flow, forEachUser, kubectl, test } from './fixtures'

const image = 'shop.example/storefront:1.8.2'
const read = (namespace: string, object: string, path: string) =>
  kubectl(['get', object, '-n', namespace, '-o', `jsonpath={${path}}`])
const create = (namespace: string) => kubectl(['create', 'deployment', 'web', `--image=${image}`, '-n', namespace])

async function confirm(page: Page, name: string) {
  await dialog(page).getByRole('button', { name, exact: true }).click()
  await expect(dialog(page)).toBeHidden()
}

forEachUser((user) => {
  test('undoes a change from the timeline', { tag: flow(user, 'admin') }, async ({ page, namespace, killLeader }) => {
    create(namespace)
    kubectl(['scale', 'deploy/web', '--replicas=0', '-n', namespace])
    await page.goto(`/applications/deployments.apps/${namespace}/web`)
    await page.getByText('replicas: 1 → 0').click()
    await button(page, 'Undo').click()
    await expect(dialog(page).getByRole('insertion')).toContainText('replicas: 1')
    await killLeader()
    await confirm(page, 'Undo')
    await expect(page.getByText('replicas: 0 → 1')).toBeVisible()
    expect(read(namespace, 'deploy/web', '.spec.replicas')).toBe('1')
  })

  test('scales and restarts', async ({ page, namespace }) => {
    create(namespace)
    await page.goto(`/applications?ns=${namespace}`)
    await page.getByRole('link', { name: 'web', exact: true }).click()
    await button(page, 'Scale').click()
    await page.getByRole('spinbutton', { name: 'Replicas' }).fill('2')
    await confirm(page, 'Scale')
    await expect(page.getByRole('list', { name: 'Pods' }).getByRole('link')).toHaveCount(2)

    await button(page, 'Restart').click()
    await confirm(page, 'Restart')
    expect(read(namespace, 'deploy/web', '.spec.template.metadata.annotations')).toContain('restartedAt')
  })

  test('rolls back after showing the diff', async ({ page, namespace }) => {
    create(namespace)
    await page.goto(`/applications/deployments.apps/${namespace}/web`)
    await expect(page.getByRole('list', { name: 'Pods' })).toBeVisible()
    kubectl(['set', 'env', 'deploy/web', 'MODE=<b>broken</b>', '-n', namespace])
    await button(page, 'Roll back').click()
    await expect(page.getByRole('radio', { name: /Revision 1/ })).toBeChecked()
    await expect(dialog(page).getByRole('deletion').last()).toContainText('<b>broken</b>')
    await expectAccessible(page)
    await confirm(page, 'Roll back')
    expect(read(namespace, 'deploy/web', '..env')).toBe('')
  })
})

test("scales by changing the autoscaler's limits", async ({ page, namespace }) => {
  create(namespace)
  kubectl(['autoscale', 'deploy/web', '--min=1', '--max=2', '-n', namespace])
  await page.goto(`/applications/deployments.apps/${namespace}/web`)
  await expect(page.getByRole('link', { name: /1 to 2 pods/ })).toBeVisible()
  await button(page, 'Scale').click()
  await page.getByLabel('Maximum replicas').fill('3')
  await confirm(page, 'Set limits')
  await expect(page.getByRole('link', { name: /1 to 3 pods/ })).toBeVisible()
})

test('runs a CronJob now', async ({ page, namespace }) => {
  kubectl(['create', 'cronjob', 'report', `--image=${image}`, '--schedule=0 0 29 2 *', '-n', namespace])
  await page.goto(`/applications/cronjobs.batch/${namespace}/report`)
  await button(page, 'Run now').click()
  await confirm(page, 'Run now')
  await expect(page.getByRole('list', { name: 'Pods' }).getByRole('link')).toHaveCount(1)
  await expect(page.getByRole('list', { name: 'Activity' })).toContainText('Run started')
})

test('restores a deleted object, and hides the values of Secrets', async ({ page, namespace }) => {
  kubectl(['create', 'secret', 'generic', 'login', '--from-literal=password=hunter2', '-n', namespace])
  kubectl(['create', 'configmap', 'settings', '--from-literal=timeout=30s', '-n', namespace])
  kubectl(['delete', 'configmap/settings', '-n', namespace])
  await page.goto(`/changes?ns=${namespace}`)
  await page.getByText('created Secret login').click()
  await expect(page.getByText('password: (hidden)')).toBeVisible()
  await expectAccessible(page)

  await page.getByLabel('Action', { exact: true }).selectOption('Deleted')
  await expect(page.getByText('created Secret login')).toBeHidden()
  await page.getByText('deleted ConfigMap settings').click()
  await button(page, 'Undo').click()
  await confirm(page, 'Undo')
  expect(read(namespace, 'configmap/settings', '.data.timeout')).toBe('30s')
})

test('dragging over a chart narrows the time range, and Back restores it', async ({ page }) => {
  await page.goto('/applications/deployments.apps/shop/storefront?range=15m')
  const chart = page.getByRole('figure').filter({ hasText: 'Requests' }).locator('.u-over')
  await expect(chart).toBeVisible()
  await expectAccessible(page)
  await chart.hover({ position: { x: 100, y: 20 } })
  await page.mouse.down()
  await chart.hover({ position: { x: 200, y: 20 } })
  const query = page.waitForRequest((request) => request.url().endsWith('/ListEvents') && request.postDataJSON().until)
  await page.mouse.up()
  await expect(page).toHaveURL(/range=\d+-\d+/)
  expect(page.url()).toContain(`-${Date.parse((await query).postDataJSON().until) / 1000}`)
  await page.goBack()
  await expect(button(page, '15m')).toHaveAttribute('aria-pressed', 'true')
})

test.describe('tenant', () => {
  test.use({ user: 'tenant' })

  test('sees the changes of only their namespaces', async ({ page }) => {
    await page.goto('/changes?resource=deployments.apps')
    await page.getByText('created Deployment ledger').click()
    await expect(page.getByRole('list', { name: 'Changes' })).not.toContainText('storefront')
    await button(page, 'Undo').click()
    await expect(dialog(page)).toContainText('Delete deployment/ledger in payments')
  })
})

test('works without metrics and history', async ({ page, expectedErrors }) => {
  expectedErrors.push(/status of 400/)
  await page.route(/HistoryService|query_range/, (route) =>
    route.fulfill({ status: 400, json: { message: 'disabled' } }),
  )
  await page.goto('/applications/deployments.apps/payments/checkout?range=7d')
  await expect(page.getByRole('list', { name: 'Pods' })).toContainText('checkout-')
  await expect(page.getByRole('list', { name: 'Activity' })).toContainText('Rolled out payments:2.4.0')
  await expect(page.getByRole('list', { name: 'Activity' })).toContainText('BackOff')
  await expect(page.getByText('Changes are not shown. disabled')).toBeVisible()
})
