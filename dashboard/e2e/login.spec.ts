import type { Page } from '@playwright/test'
import { expect, expectAccessible, flow, logIn, muster, test, type User } from './fixtures'

test.use({ user: null })

const heading = (page: Page, name: string) => page.getByRole('heading', { level: 1, name })
const newLink = (user?: User) => `/login${new URL(muster(['dashboard'], { user })).hash}`
const storedToken = (page: Page) => page.evaluate(() => JSON.parse(localStorage['muster.session']).token as string)

for (const user of ['admin', 'tenant'] as const) {
  test(`a link of the ${user} works once, and sets no cookie`, { tag: flow(user, 'admin') }, async ({
    page,
    context,
    expectedErrors,
    killLeader,
  }) => {
    expectedErrors.push(/401.*SessionService\/Login/)
    const link = newLink(user)
    await killLeader()
    await page.goto(link)
    await expect(heading(page, 'Overview')).toBeVisible()
    expect(new URL(page.url()).hash).toBe('')
    expect(await context.cookies()).toEqual([])

    await page.goto(link)
    await expect(page.getByText('This login link was already used')).toBeVisible()
    await expectAccessible(page)
    await page.getByRole('button', { name: 'Continue with the current session' }).click()
    await expect(heading(page, 'Overview')).toBeVisible()
  })
}

test('the login returns to the requested page', async ({ page }) => {
  await page.goto('/pods?q=web')
  await expect(heading(page, 'Log in to Muster')).toBeVisible()
  await page.goto(newLink())
  await expect(page).toHaveURL('/pods?q=web')
  await expect(heading(page, 'Pods')).toBeVisible()
})

test('a pasted token works until it is revoked', async ({ page, expectedErrors }) => {
  expectedErrors.push(/401/, /WebSocket.*failed/)
  const token = muster(['token', 'user', 'login-test', '--group', 'system:masters', '--ttl', '5m'])
  await page.goto('/login')
  await page.getByText('Use a token instead').click()
  await page.getByLabel('Bearer token').fill('mistyped')
  await page.getByRole('button', { name: 'Use this token' }).click()
  await expect(page.getByText('The server did not accept this token.')).toBeVisible()
  await page.getByLabel('Bearer token').fill(token)
  await page.getByRole('button', { name: 'Use this token' }).click()
  await expect(heading(page, 'Overview')).toBeVisible()

  muster(['token', 'revoke', '-'], { input: token })
  await expect(heading(page, 'Log in to Muster')).toBeVisible()
})

test('logging out revokes the token, in all tabs', async ({ page, context, request, expectedErrors }) => {
  expectedErrors.push(/401/, /WebSocket.*failed/)
  await logIn(page)
  const headers = { Authorization: `Bearer ${await storedToken(page)}` }
  expect((await request.get('/api', { headers })).status()).toBe(200)
  const other = await context.newPage()
  await other.goto('/')
  await expect(heading(other, 'Overview')).toBeVisible()

  await page.getByRole('button', { name: /admin/ }).click()
  await page.getByRole('menuitem', { name: 'Log out' }).click()
  await expect(heading(page, 'Log in to Muster')).toBeVisible()
  await expect(heading(other, 'Log in to Muster')).toBeVisible()
  expect((await request.get('/api', { headers })).status()).toBe(401)
})
