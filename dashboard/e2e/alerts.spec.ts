import { button, dialog, expect, expectAccessible, kubectl, logIn, test } from './fixtures'
import { startWebhook } from './webhook'

const rules = `
apiVersion: v1
kind: ConfigMap
metadata: {name: rules, labels: {muster.io/alert-rules: "true"}}
data:
  rules.yaml: |
    groups:
    - name: shop
      rules:
      - alert: QueueLong
        expr: vector(1)
        labels: {severity: critical}
        annotations: {summary: <b>The queue</b> is long, description: 120 orders are waiting.}
`

test.use({ user: 'tenant' })

test('an administrator manages receivers, and a user silences an alert', async ({
  page,
  namespace,
  expectedErrors,
}) => {
  expectedErrors.push(/status of 400/)
  const tab = (name: string) => page.getByRole('tab', { name }).click()
  const webhook = await startWebhook()
  kubectl(['-n', namespace, 'create', '-f-'], { input: rules })
  await page.getByRole('link', { name: 'Alerts' }).click()
  await expect(page.getByText('Ask an administrator to add one')).toBeVisible()

  await logIn(page, 'admin')
  await page.goto('/alerts')
  await button(page, 'Add a receiver').click()
  await dialog(page).getByLabel('Name', { exact: true }).fill('team')
  await dialog(page).getByLabel('URL', { exact: true }).fill(webhook.url)
  webhook.status = 404
  await button(page, 'Test and add').click()
  await expect(dialog(page).getByRole('alert')).toContainText('404')
  await expectAccessible(page)
  webhook.status = 200
  await button(page, 'Test and add').click()
  await expect(page.getByText('Added team')).toBeVisible()
  expect(webhook.requests).toBe(3) // The successful test is also resolved.
  const alert = page.getByRole('group').filter({ hasText: '<b>The queue</b> is long' })
  await expect(alert).toBeVisible()
  await expectAccessible(page)
  await tab('Rules')
  await expect(page.getByRole('row').filter({ hasText: 'QueueLong' })).toContainText('Firing')
  await expectAccessible(page)

  await logIn(page, 'tenant')
  await page.goto(`/alerts?ns=${namespace}`)
  await alert.getByRole('button', { name: 'Silence' }).click()
  await dialog(page).getByLabel('Comment').fill('Catching up')
  await expectAccessible(page)
  await dialog(page).getByRole('button', { name: 'Silence' }).click()
  await expect(alert).toContainText('Silenced until')
  await tab('Silences')
  await expect(page.getByRole('row', { name: /Catching up/ })).toContainText('alex')
  await expectAccessible(page)
  await button(page, 'End').click()
  await button(page, 'End the silence').click()
  await expect(page.getByText('No silences')).toBeVisible()
  await tab('History')
  const incident = page.getByRole('list', { name: 'Alert history' }).getByRole('group').filter({ hasText: 'The queue' })
  await expect(incident).toContainText('Firing')
  await incident.locator('summary').click()
  await expect(incident.getByRole('row', { name: /Fired/ })).toContainText('120 orders are waiting.')
  await expect(incident).not.toContainText('team')
  await expectAccessible(page)
  await tab('Receivers')
  await expect(page.getByText('Administrators manage the receivers')).toBeVisible()

  await logIn(page, 'admin')
  await page.goto('/alerts?tab=receivers')
  await button(page, 'Test').click()
  await expect(page.getByText('team has accepted a test message')).toBeVisible()
  expect(await page.content()).not.toContain('secret-path')
  await expectAccessible(page)
  webhook.status = 410
  await button(page, 'Test').click()
  await expect(dialog(page)).toContainText('410')
  await button(page, 'Close').click()
  await button(page, 'Remove').click()
  await dialog(page).getByRole('button', { name: 'Remove' }).click()
  await expect(page.getByText('No receivers')).toBeVisible()
})
