import type { Page } from '@playwright/test'
import { button, expect, expectAccessible, forEachUser, kubectl, muster, test } from './fixtures'

const editor = (page: Page) => page.getByRole('textbox', { name: 'PromQL query' })
const legend = (page: Page) => page.getByRole('table', { name: 'Series' }).getByRole('button')
const open = (page: Page, parameters: Record<string, string>) =>
  page.goto(`/metrics?${new URLSearchParams(parameters)}`)

const waitForSeries = (query: string) => expect.poll(() => muster(['query', query]), { timeout: 60_000 }).not.toBe('')

async function complete(page: Page, typed: string, option: string) {
  await page.keyboard.type(typed)
  await expect(page.getByRole('listbox', { name: 'Completions' }).getByRole('option').first()).toContainText(option)
  await page.keyboard.press('Tab')
}

test('a query is completed, drawn, and shared with a fixed range', async ({ page, context }) => {
  const query = 'max_over_time(container_memory_working_set_bytes{workload="catalog"}[1m])'
  await waitForSeries(query)
  await page.getByRole('link', { name: 'Metrics', exact: true }).click()
  await editor(page).focus()
  await page.keyboard.type('m')
  await expect(page.getByRole('listbox', { name: 'Completions' })).toBeVisible()
  await expectAccessible(page)
  await complete(page, 'ax_ov', 'max_over_time')
  await complete(page, '(container_memory_wor', 'container_memory_working_set_bytes')
  await complete(page, '{workl', 'workload')
  await complete(page, '="cata', 'catalog')
  await page.keyboard.type('"}[1m])')
  await page.keyboard.press('Enter')
  await expect(editor(page)).toHaveText(query)
  await expect(legend(page).first()).toContainText('pod="catalog-')
  await expectAccessible(page)

  await context.grantPermissions(['clipboard-read', 'clipboard-write'], { origin: process.env.DASHBOARD_URL })
  await button(page, 'Table').click()
  await button(page, 'Copy link').click()
  await page.getByRole('menuitem', { name: 'With this fixed time range' }).click()
  await expect(page.getByText('Copied the link.')).toBeVisible()
  const link = await page.evaluate(() => navigator.clipboard.readText())
  expect(link).toMatch(/range=\d+-\d+/)
  await page.goto(link)
  await expect(editor(page)).toHaveText(query)
  await expect(page.getByRole('table', { name: 'Values' })).toContainText('catalog-')
})

test('mistakes have a position, and large results are bounded', async ({ page, expectedErrors }) => {
  expectedErrors.push(/status of 400/)
  await open(page, { query: '1 +\n  nope(up)' })
  await expect(page.getByText('Line 2, column 3:')).toBeVisible()
  await expect(page.locator('mark')).toHaveText('nope')
  await expectAccessible(page)

  await open(page, { query: '{__name__=~".+"}', range: '15m' })
  await expect(page.getByText('This page loads the first 500 series.')).toBeVisible()
  await expect(page.getByText('The chart draws the 12 largest of 500 series.')).toBeVisible()
  await legend(page).last().click()
  await expect(page.locator('.series-name i[style*=border]')).toHaveCount(1)
})

test('a chart links to its query', async ({ page }) => {
  await page.goto('/applications/deployments.apps/shop/storefront?range=15m')
  await button(page, 'Open the query of CPU').click()
  await page.getByRole('menuitem', { name: 'Query: Used' }).click()
  await expect(editor(page)).toContainText(/workload="storefront".*\[60s]/)
  await expect(button(page, '15m')).toHaveAttribute('aria-pressed', 'true')
  await expect(legend(page)).toHaveCount(1)
})

forEachUser(
  (user) =>
    test('sees only the series of one namespace', async ({ page, namespace, expectedErrors }) => {
      expectedErrors.push(/status of 403/)
      kubectl(['-n', namespace, 'create', 'deployment', 'idle', '--image=busybox', '--replicas=0'])
      await waitForSeries(`kube_deployment_spec_replicas{namespace="${namespace}"}`)
      const query = 'kube_deployment_spec_replicas'
      await open(page, { query, view: 'table' })
      const table = page.getByRole('table', { name: 'Values' })
      await expect(table).toContainText(namespace)
      await expect(table).not.toContainText('storefront')
      await editor(page).clear()
      await complete(page, `${query}{deployment="`, 'idle')
      expect(muster(['query', query], { user })).toContain(namespace)
      expect(muster(['query', query], { user })).not.toContain('storefront')

      await open(page, { query, ns: 'shop' })
      await expect(page.getByText('You do not have access')).toBeVisible()
      expect(() => muster(['query', query, '-n', 'shop'], { user })).toThrow(/cannot get resource/)
    }),
  ['viewer', 'editor'],
)
