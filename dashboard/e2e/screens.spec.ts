// Opens every screen in both themes, at desktop and phone width. It checks each with axe, and saves screenshots in
// the directory SCREENSHOTS. CLUSTER_STATE selects the screens.
import type { Page } from '@playwright/test'
import { accessibilityFindings, expect, kubectl, test } from './fixtures'
import { choose } from './forms'
import { createManyProjects } from './projects'

type Screen = [name: string, path: string | (() => string), prepare?: (page: Page) => Promise<unknown>]

const pod = (namespace: string, app: string) => () =>
  `/pods/${namespace}/${kubectl(['get', 'pods', '-n', namespace, '-l', `app=${app}`, '-o', 'jsonpath={.items[0].metadata.name}'])}`

const press = (name: string) => (page: Page) => page.getByRole('button', { name, exact: true }).first().click()

const storefront = '/applications/deployments.apps/shop/storefront?range=15m'

const always: Screen[] = [
  ['overview', '/'],
  ['applications', '/applications'],
  ['pods', '/pods'],
  ['volumes', '/volumes'],
  ['alerts', '/alerts'],
  ['changes', '/changes'],
  ['nodes', '/nodes'],
  ['cluster', '/cluster'],
  ['users', '/users'],
  ['backups', '/backups'],
  ['registries', '/registries'],
]

const forms: Screen[] = [
  ['deploy-compose', '/deploy?mode=compose'],
  ['deploy-git', '/deploy?mode=git'],
]

const blog = '/projects/compose/apps/blog'

const search = (text: string, result: string) => async (page: Page) => {
  await page.keyboard.press('Control+k')
  await page.getByRole('textbox', { name: 'Search objects and actions' }).fill(text)
  await page.getByRole('menuitem', { name: result }).first().waitFor()
}

const byState: Record<string, Screen[]> = {
  empty: [
    ['logs', '/logs'],
    ['deploy', '/deploy'],
    ['create', '/create'],
    ['resources', '/resources'],
    ['list', '/resources/ingresses.networking.k8s.io'],
    ['missing', '/applications/deployments.apps/default/missing'],
    ...forms,
    ['missing-project', '/projects/compose/default/missing'],
    ['missing-volume', '/volumes/default/missing'],
    ['metrics', '/metrics'],
    ['metrics-query', '/metrics?query=missing_metric'],
    ['receiver', '/alerts', press('Add a receiver')],
    ['join', '/nodes', press('Add a node')],
  ],
  busy: [],
  projects: [
    ['project-search', '/', search('wiki', 'Compose project')],
    ['compose', blog],
    ['compose-revisions', `${blog}?tab=revisions`],
    ['compose-logs', `${blog}?tab=logs`],
    ['compose-changes', `${blog}?tab=changes`],
    ['compose-service', '/applications/deployments.apps/apps/db'],
    ['compose-stopped', '/projects/compose/apps/wiki-0'],
    ['compose-stop', blog, press('Stop')],
    ['compose-delete', blog, (page) => choose(page, 'Delete')],
    ['compose-from-git', '/projects/compose/apps/forum'],
    ['git', '/projects/git/apps/platform'],
    ['helm', '/projects/helm/apps/cache'],
    ...forms,
    ['volume', '/volumes/apps/data'],
    ['volume-restore', '/volumes/apps/data', press('Restore')],
    ['metrics-query', '/metrics?query=kube_deployment_spec_replicas'],
  ],
  healthy: [
    ['logs', '/logs'],
    ['node', '/nodes/node1'],
    ['application', storefront],
    ['database', '/applications/statefulsets.apps/shop/postgres?range=15m'],
    ['cronjob', '/applications/cronjobs.batch/shop/report'],
    ['workload-logs', '/logs?ns=shop&kind=Deployment&workload=storefront'],
    ['pod', pod('shop', 'storefront')],
    ['terminal', pod('shop', 'storefront'), press('Terminal')],
    ['list', '/resources/services'],
    ['object', '/resources/services/shop/storefront'],
    ['secret', '/resources/secrets/shop/database'],
    ['configure', '/deploy/deployments.apps/shop/storefront'],
    ['edit', '/edit/deployments.apps/shop/storefront'],
    [
      'review',
      '/edit/configmaps/shop/storefront',
      async (page) => {
        await page.getByRole('textbox', { name: 'YAML' }).getByText('EUR').click()
        await page.keyboard.press('End')
        await page.keyboard.insertText('\n  THEME: winter')
        await press('Review changes')(page)
      },
    ],
    ['palette', '/', search('storefront', 'Logs of storefront')],
    ['drain', '/nodes/node1', press('Drain')],
  ],
  broken: [
    ['logs', '/logs?ns=payments'],
    ['node', '/nodes/node2'],
    ['application', '/applications/deployments.apps/payments/checkout?range=15m'],
    ['route', '/applications/deployments.apps/payments/gateway?range=15m'],
    ['crashing-pod', pod('payments', 'checkout')],
    ['pending-pod', pod('payments', 'ledger')],
  ],
}

const state = process.env.CLUSTER_STATE ?? 'broken'
const sizes = { desktop: { width: 1440, height: 900 }, phone: { width: 390, height: 844 } }

async function capture(page: Page, name: string) {
  await expect(page.locator('h1')).toBeVisible()
  await page.waitForLoadState('networkidle')
  await expect(page.getByRole('status', { name: 'Loading' }).or(page.getByText('Loading…'))).toHaveCount(0)
  for (const [width, size] of Object.entries(sizes)) {
    await page.setViewportSize(size)
    for (const theme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme: theme })
      await expect(page.locator('html')).toHaveAttribute('data-theme', theme)
      expect.soft(await accessibilityFindings(page), `${width} ${theme}`).toEqual([])
      const path = `${process.env.SCREENSHOTS ?? 'test-results'}/${state}/${name}-${width}-${theme}.png`
      await page.screenshot({ path, animations: 'disabled' })
    }
    const overflow = await page.locator('main').evaluate((main) => main.scrollWidth - main.clientWidth)
    expect.soft(overflow, `horizontal overflow on a ${width}`).toBe(0)
  }
}

if (state === 'projects') test('projects are created', { tag: '@screens' }, createManyProjects)

for (const [name, path, prepare] of [...always, ...(byState[state] ?? [])]) {
  test(`${state} ${name}`, { tag: '@screens' }, async ({ page, expectedErrors }) => {
    if (name === 'configure') expectedErrors.push(/status of 404/)
    await page.goto(typeof path === 'string' ? path : path())
    await expect(page.locator('h1')).toBeVisible()
    await prepare?.(page)
    await capture(page, name)
  })
}

test.describe(() => {
  if (state === 'busy' || state === 'projects') return
  test.use({ user: state === 'empty' ? null : 'tenant' })
  const [name, path] =
    state === 'empty' ? ['login', '/'] : state === 'healthy' ? ['forbidden', '/pods?ns=shop'] : ['tenant', '/']

  test(`${state} ${name}`, { tag: '@screens' }, async ({ page }) => {
    await page.goto(path)
    await capture(page, name)
  })
})
