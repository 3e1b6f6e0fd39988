// These tests need the images of scenario/postgres. After the login, they use only the browser.
import { readFileSync } from 'node:fs'
import type { Page } from '@playwright/test'
import { button, dialog, expect, forEachUser, test } from './fixtures'
import { choose, confirm, expectProjectPage, field, inspect, link, paste, watchSecret } from './forms'

const tag = '@compose'
const file = readFileSync(new URL('scenario/guestbook.compose.yaml', import.meta.url), 'utf8')
const password = 'correct-horse'

test.describe.configure({ timeout: 300_000 })

async function deploy(page: Page, port: string) {
  await link(page, 'Deploy').first().click()
  await button(page, 'Compose').click()
  await paste(page, 'Compose file', file.replace('8088', port))
  await field(page, 'Name').fill('guestbook')
  await button(page, 'Review changes').click()
  await expect(field(page, 'DB_PASSWORD')).toBeFocused()
  await inspect(page, 'guestbook-variable')
  await page.keyboard.type(password)
  await page.keyboard.press('Enter')
  await expect(dialog(page)).toContainText('deployment/db')
  await inspect(page, 'guestbook-review')
  await confirm(page, 'Deploy')
  await expect(page.getByRole('log', { name: 'Steps' })).toContainText('db')
  await expectProjectPage(page, 'guestbook')
}

/** Writes a row on the project's website, and returns a check of all rows. */
async function sign(page: Page, port: string, entry: string) {
  const url = await page
    .getByRole('link', { name: `:${port}` })
    .first()
    .getAttribute('href')
  const site = await page.context().newPage()
  const expectEntries = (entries: string[]) =>
    expect(async () => {
      await site.goto(`${url}`)
      expect(await site.locator('h1, p').allInnerTexts()).toEqual([`Entries: ${entries.length}`, ...entries])
    }).toPass({ timeout: 60_000 })
  await expectEntries([])
  await field(site, 'Entry').fill(entry)
  await button(site, 'Sign').click()
  await expect(site.getByRole('paragraph')).toHaveText(entry)
  await page.bringToFront()
  return expectEntries
}

async function deleteWithVolumes(page: Page) {
  await choose(page, 'Delete')
  await page.getByRole('checkbox', { name: 'Also delete the volumes' }).check()
  await expect(dialog(page).getByRole('listitem').filter({ hasText: 'Volume data' })).toContainText(
    'Moved to the trash',
  )
  await expect(button(page, 'Delete')).toBeDisabled()
  await field(page, 'Type guestbook to confirm').fill('guestbook')
  await inspect(page, 'guestbook-delete')
  await confirm(page, 'Delete')
  await expect(dialog(page).getByRole('button', { name: 'Restore' })).toBeVisible({ timeout: 90_000 })
  await inspect(page, 'guestbook-deleted')
  await confirm(page, 'Close')
}

const expectRestored = (page: Page) =>
  expect(page.getByText('The restore is complete.')).toBeVisible({ timeout: 90_000 })

test('gets a row back after its project was deleted with its volumes', { tag }, async ({ page }) => {
  const expectNoLeak = watchSecret(page, password)
  await deploy(page, '8088')
  const expectEntries = await sign(page, '8088', 'Ada')
  await deleteWithVolumes(page)

  await link(page, 'Applications').first().click()
  const deleted = page.getByRole('table', { name: 'Deleted applications' }).getByRole('row', { name: 'guestbook' })
  await deleted.getByRole('button', { name: 'Restore' }).click()
  await confirm(page, 'Restore')
  await expectRestored(page)
  await inspect(page, 'guestbook-restored')
  await expectEntries(['Ada'])
  await expectNoLeak()
})

forEachUser(() => {
  test('gets a row back after the project was deployed again with an empty volume', { tag }, async ({
    page,
    namespace,
  }) => {
    await page.goto(`/?ns=${namespace}`)
    await deploy(page, '8089')
    const expectEntries = await sign(page, '8089', 'Grace')
    await deleteWithVolumes(page)
    await link(page, 'Deploy again').click()
    await button(page, 'Review changes').click()
    await expect(dialog(page)).toContainText('any new volume starts empty')
    await confirm(page, 'Deploy')
    await expectProjectPage(page, 'guestbook')
    await expectEntries([])

    await page.getByRole('tab', { name: 'Restore points' }).click()
    await page.getByRole('listitem').filter({ hasText: 'Before a deletion' }).getByRole('button').click()
    await field(page, 'Type guestbook to confirm').fill('guestbook')
    await confirm(page, 'Restore')
    await expectRestored(page)
    await expectEntries(['Grace'])
  })
}, ['editor'])
