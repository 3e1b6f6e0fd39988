import { readFileSync } from 'node:fs'
import type { Page, WebSocketRoute } from '@playwright/test'
import { expect, expectAccessible, forEachUser, kubectl, test } from './fixtures'

/** Runs a script in a new pod, and shows its logs. */
async function show(page: Page, namespace: string, script: string) {
  const overrides = '--overrides={"spec":{"terminationGracePeriodSeconds":0}}'
  kubectl(['run', 'writer', '-n', namespace, '--image=busybox', '--restart=Never', overrides, '--', 'sh', '-c', script])
  await page.goto(`/logs?ns=${namespace}&pod=writer`)
  return page.getByRole('log')
}

const numbersIn = (text: string) => [...text.matchAll(/line-(\d+)\./g)].map(([, number]) => Number(number))

forEachUser(() => {
  test('markup stays text, and lines can be filtered', async ({ page, namespace }) => {
    const log = await show(
      page,
      namespace,
      String.raw`printf '\033[31m<img src=x onerror=alert(1)>\033[0m!\n'
      echo '{"level":"error","msg":"<b>declined</b>","order":42}'`,
    )
    await expect(log).toContainText('<img src=x onerror=alert(1)>!')
    await expect(log).toContainText('<b>declined</b>')
    await expect(log.locator('img, b')).toHaveCount(0)
    await log.getByRole('button', { expanded: false }).last().click()
    await expect(log.getByRole('term')).toHaveText(['level', 'msg', 'order'])
    await expectAccessible(page)

    await page.getByRole('combobox', { name: 'Level' }).selectOption('Errors')
    await expect(log).not.toContainText('onerror')
    await page.getByRole('combobox', { name: 'Level' }).selectOption('All levels')
    await page.getByRole('searchbox').fill('ALERT(')
    await expect(log).not.toContainText('declined')
    await expect(log.locator('mark')).toHaveText('alert(')
  })
})

test('older lines load on request, and the download has all lines', async ({ page, namespace }) => {
  const log = await show(page, namespace, 'for i in $(seq 700); do echo line-$i.; done')
  await expect(log).toContainText('line-700.')
  await page.reload()
  await expect(log.getByText('line-700.')).toBeInViewport()
  await log.press('Home')
  await expect(log.getByText('line-201.')).toBeInViewport()
  await log.getByRole('button', { name: 'Load older lines' }).click()
  await expect(log).toContainText('No older lines')
  await expect(log.getByText('line-201.')).toBeInViewport()
  await log.press('Home')
  await expect(log.getByText('line-1.')).toBeInViewport()

  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download' }).click()
  expect(numbersIn(readFileSync(await (await download).path(), 'utf8'))).toHaveLength(700)
})

test('following resumes without gaps or duplicates, also in the dock', async ({ page, namespace }) => {
  let socket: WebSocketRoute | undefined
  await page.routeWebSocket('**/muster/streams', (route) => {
    socket = route
    route.connectToServer()
  })
  await show(page, namespace, 'for i in $(seq 300); do echo line-$i.; sleep 0.2; done')
  await page.getByRole('button', { name: 'Follow in the dock' }).click()
  await page.getByRole('link', { name: 'Pods', exact: true }).click()
  const log = page.getByRole('region', { name: 'Dock' }).getByRole('log')
  await expect(log).toContainText(/line-\d+\./) // The first lines may have scrolled out of view.
  const last = numbersIn(await log.innerText()).at(-1) ?? 0
  await socket?.close()
  await expect(log).toContainText(`line-${last + 6}.`)
  const numbers = numbersIn(await log.innerText())
  expect(numbers).toContain(last)
  expect(numbers).toEqual(numbers.map((_, i) => (numbers[0] ?? 0) + i))
})
