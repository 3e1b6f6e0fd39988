import type { Page } from '@playwright/test'
import { expect, expectAccessible, flow, forEachUser, muster, test } from './fixtures'

const problem = (page: Page, name: string) =>
  page
    .getByRole('region', { name: 'Problems' })
    .getByRole('group')
    .filter({ has: page.locator('summary', { hasText: name }) })

async function expand(page: Page, name: string) {
  const item = problem(page, name)
  // Problems are reported after a grace period.
  await expect(item).toHaveCount(1, { timeout: 90_000 })
  if ((await item.getAttribute('open')) === null) await item.locator('summary').click()
  return item
}

forEachUser((user) => {
  test('a crash loop leads to the error in the logs', { tag: flow(user, 'admin') }, async ({ page, killLeader }) => {
    const item = await expand(page, 'checkout')
    await expect(item).toContainText('code 1')
    await expect(item.getByRole('figure', { name: /^Last lines of/ })).toContainText('password authentication failed')
    await expectAccessible(page)
    await killLeader()
    await item.getByRole('link', { name: 'View logs' }).click()
    await expect(page.getByRole('log')).toContainText('password authentication failed')
  })

  test('a pending pod names the missing memory', { tag: flow(user, 'tenant') }, async ({ page, killLeader }) => {
    await killLeader()
    const item = await expand(page, 'ledger')
    await expect(item).toContainText('memory')
    await item.getByRole('link', { name: 'Open Deployment' }).click()
    await expect(page.getByRole('heading', { level: 1, name: 'ledger' })).toBeVisible()
    await expect(page.getByRole('main')).toContainText('2Ti')
  })

  test('a 503 names the typo in the selector, as muster status does', { tag: flow(user, 'tenant') }, async ({
    page,
    killLeader,
  }) => {
    await killLeader()
    const item = await expand(page, '503')
    await expect(item).toContainText('app=gatway')
    await expect(item).toContainText('app=gateway')
    const title = await item.locator('summary strong').innerText()
    // The command fails when it finds a problem.
    expect(() => muster(['status'], { user })).toThrow(
      expect.objectContaining({ status: 1, stdout: expect.stringContaining(title) }),
    )
  })

  test('a pod on the map leads to its page', async ({ page }) => {
    await page.goto('/?ns=payments')
    const cells = page.getByRole('listitem').filter({ hasText: 'Waiting for a node' }).getByRole('img')
    await cells.hover({ position: { x: 7, y: 9 } })
    await expect(page.locator('.cell-tip')).toContainText('ledger-')
    await cells.click({ position: { x: 7, y: 9 } })
    await expect(page).toHaveURL(/\/pods\/payments\/ledger-/)
  })
})

test.describe('a user with one namespace', () => {
  test.use({ user: 'tenant' })

  test('learns nothing of other namespaces', { tag: '@short' }, async ({ page }) => {
    const received: string[] = []
    page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => received.push(String(payload))))
    await page.goto('/pods')
    await expect(page.getByRole('link', { name: /^gateway-/ })).toBeVisible()
    await page.getByRole('link', { name: 'Applications' }).click()
    await expect(page.getByRole('link', { name: 'ledger' })).toBeVisible()
    await page.keyboard.press('Control+k')
    await page.getByRole('textbox', { name: 'Search objects and actions' }).fill('storefront')
    await expect(page.getByText('Nothing matches.')).toBeVisible()
    await page.goto('/pods?ns=shop')
    await expect(page.getByText('You do not have access')).toBeVisible()
    expect(received.join()).toContain('ledger')
    expect(received.join()).not.toMatch(/storefront|postgres/)
  })
})
