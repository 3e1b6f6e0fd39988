// The steps that the tests of the Compose and Git forms share.
import type { Page } from '@playwright/test'
import { button, dialog, expect, expectAccessible } from './fixtures'

export const field = (page: Page, name: string) => page.getByLabel(name, { exact: true })
export const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true })
export const confirm = (page: Page, name: string) => dialog(page).getByRole('button', { name, exact: true }).click()

/** Replaces the text of an editor through the clipboard. */
export async function paste(page: Page, editor: string, text: string) {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'], { origin: process.env.DASHBOARD_URL })
  await field(page, editor).click()
  await page.evaluate((text) => navigator.clipboard.writeText(text), text)
  await page.keyboard.press('ControlOrMeta+a')
  await page.keyboard.press('ControlOrMeta+v')
}

/** Adds the variables of a .env text to the editor of a form or of a project's page. */
export async function pasteVariables(page: Page, text: string) {
  await button(page, 'Paste .env').click()
  await field(page, 'Text of the .env file').fill(text)
  await confirm(page, 'Add the variables')
}

/** Adds a domain on a project's page, and waits for its deployment. */
export async function addDomain(page: Page, service: string, host: string) {
  await field(page, 'Hostname').fill(host)
  await page.getByRole('combobox', { name: 'Service', exact: true }).selectOption(service)
  await button(page, 'Add domain').click()
  await expect(page.getByText(`Added ${host}.`)).toBeVisible({ timeout: 100_000 })
}

export async function reviewAndDeploy(page: Page) {
  await button(page, 'Review changes').click()
  await confirm(page, 'Deploy')
}

export const expectProjectPage = (page: Page, name: string) =>
  expect(page.getByRole('heading', { level: 1, name, exact: true })).toBeVisible({ timeout: 100_000 })

export async function choose(page: Page, name: string) {
  await button(page, 'More actions').first().click()
  await page.getByRole('menuitem', { name, exact: true }).click()
}

/** Returns a check that a secret was in no URL of the page or of its requests, and is not in the browser's storage. */
export function watchSecret(page: Page, secret: string) {
  const urls: string[] = []
  page.on('request', (request) => urls.push(request.url()))
  page.on('framenavigated', (frame) => urls.push(frame.url()))
  return async () => {
    const stored = await page.evaluate(() =>
      JSON.stringify([localStorage, sessionStorage, history.state, document.cookie]),
    )
    expect([...urls, stored].some((text) => text.includes(secret))).toBe(false)
  }
}

/** Checks the accessibility of a step. If SCREENSHOTS names a directory, this also saves the step in both themes. */
export async function inspect(page: Page, name: string) {
  await expectAccessible(page)
  const directory = process.env.SCREENSHOTS
  if (!directory) return
  for (const [colorScheme, width] of [
    ['dark', 390],
    ['light', 1440],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 900 })
    await page.screenshot({ path: `${directory}/${name}-${colorScheme}.png`, animations: 'disabled' })
  }
}

/** Waits for an action's success. Its dialog stays open if the server has sent a warning, and becomes a toast otherwise. */
export async function expectDone(page: Page, title: string) {
  const report = page.getByRole('dialog', { name: title, exact: true })
  await expect(report.or(page.getByText(`${title}.`)).first()).toBeVisible()
  await expect(async () => {
    if (await report.isVisible()) await page.keyboard.press('Escape')
    await expect(report).toBeHidden({ timeout: 2000 })
  }).toPass({ timeout: 30_000 })
}
