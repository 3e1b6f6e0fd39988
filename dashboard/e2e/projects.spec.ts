import type { Page } from '@playwright/test'
import { callMethod, canI, expect, forEachUser, kubectl, muster, test } from './fixtures'
import { apply, commit, composeBlog, deployment, gitSource, helmPassword, helmRelease } from './projects'

const link = (page: Page, name: string) => page.getByRole('main').getByRole('link', { name, exact: true })
const badge = (page: Page) => page.locator('.page-header .status')
const applications = (page: Page) => page.getByRole('table', { name: 'applications' }).getByRole('link')

test('a Compose project is one application', async ({ page, namespace }) => {
  composeBlog(namespace, 'up', '--wait', '--domain', `web=${namespace}.localhost`)
  apply([deployment({ namespace, name: 'loose' })])
  await page.goto(`/applications?ns=${namespace}`)
  await expect(applications(page)).toHaveText(['blog', 'loose'])

  await test.step('its page has the services, addresses and volumes', async () => {
    await link(page, 'blog').click()
    await expect(badge(page)).toHaveText('Ready')
    await expect(page.getByRole('row', { name: /^migrate/ })).toContainText('Complete')
    await expect(link(page, `http://${namespace}.localhost`)).toBeVisible()
    const published = await page.getByRole('link', { name: /^[\d.]+:\d+$/ }).getAttribute('href')
    expect(await (await page.request.get(`${published}`)).text()).toContain('Welcome')
    await expect(page.getByRole('region', { name: 'Volumes' }).getByRole('link', { name: /data/ })).toBeVisible()
  })

  await test.step('the database has no port 1, and links back', async () => {
    await link(page, 'db').click()
    await expect(page.getByRole('region', { name: 'Topology' })).toContainText('all ports')
    expect(kubectl(['get', 'service/db', 'endpoints/db', '-n', namespace])).not.toMatch(/\b1\/TCP|:1\b/)
    expect(muster(['explain', 'service', 'db', '-n', namespace])).not.toMatch(/\bport 1\b|\d:1\b/)
    await link(page, 'Compose project blog').click()
  })

  await test.step('logs and changes omit other workloads', async () => {
    await expect(page.getByRole('heading', { level: 1 })).toHaveText('blog')
    await page.getByRole('tab', { name: 'Logs' }).click()
    await expect(page.getByRole('tabpanel')).toContainText('the schema is current')
    await expect(page.getByRole('tabpanel')).not.toContainText('loose')
    await page.getByRole('tab', { name: 'Changes' }).click()
    await page.getByText('Deployed revision 1').click()
    await expect(page.getByText('Created Deployment web')).toBeVisible()
    await expect(page.getByRole('tabpanel')).not.toContainText('loose')
  })

  await test.step('a stop is no failure', async () => {
    composeBlog(namespace, 'stop')
    await expect(badge(page)).toHaveText('Stopped')
  })

  await test.step('a Git source takes its place in the list and in search', async () => {
    apply(gitSource(namespace, 'blog', 'blog'))
    await expect(link(page, 'Git source blog')).toBeVisible()
    await page.goto(`/applications?ns=${namespace}`)
    await expect(page.getByRole('row', { name: /Git source/ })).toContainText(commit.slice(0, 7))
    await expect(applications(page)).toHaveText(['blog', 'loose'])
    await page.keyboard.press('Control+k')
    await page.getByRole('textbox', { name: 'Search objects and actions' }).fill(`blog ${namespace}`)
    await page.getByRole('group', { name: 'Projects' }).getByRole('menuitem').click()
    await expect(page).toHaveURL(`/projects/git/${namespace}/blog`)
    await expect(link(page, 'db')).toBeVisible()
  })
})

test('a problem of a route changes the badge of its project', async ({ page, namespace }) => {
  const annotations = { 'meta.helm.sh/release-name': 'cache', 'meta.helm.sh/release-namespace': namespace }
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'missing', port: { number: 80 } } } }]
  const spec = { rules: [{ host: `${namespace}.example.com`, http: { paths } }] }
  apply(helmRelease(namespace, 'cache'))
  await page.goto(`/projects/helm/${namespace}/cache`)
  await expect(badge(page)).toHaveText('Ready')
  apply([
    { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { namespace, name: 'web', annotations }, spec },
  ])
  await expect(badge(page)).toHaveText('Failing', { timeout: 90_000 })
  await expect(page.locator('.problems')).toContainText('missing')
  await page.goto(`/applications?ns=${namespace}`)
  await expect(page.getByRole('row', { name: /Helm release/ })).toContainText('Failing')
})

forEachUser(
  (user) => {
    test('sees the projects whose records kubectl lists', async ({ page, namespace }) => {
      apply([...helmRelease(namespace, 'cache'), ...gitSource(namespace, 'site', 'site', { suspended: true })])
      const readsSecrets = canI(user, ['list', 'secrets', '-n', namespace])
      expect(readsSecrets).toBe(user === 'editor')
      let received = ''
      page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (received += payload)))

      await page.goto(`/applications?ns=${namespace}`)
      await expect(applications(page)).toHaveText([readsSecrets ? 'cache' : 'cache-valkey', 'site'])
      const search = await callMethod(page, 'muster.view.v1.ViewService/Search', { text: `cache ${namespace}` })
      expect((await search.json()).projects).toHaveLength(Number(readsSecrets))

      await page.goto(`/projects/helm/${namespace}/cache`)
      await expect(page.getByRole('main')).toContainText(readsSecrets ? 'valkey 3.0.4' : 'You do not have access')
      await expect(page.locator('.page-header .button')).toHaveCount(0)
      expect(received.includes('3.0.4')).toBe(readsSecrets)
      // The last two are the header of gzip, encoded once and twice.
      expect(received).not.toMatch(new RegExp(`${helmPassword}|H4sI|SDRzS`))

      expect(canI(user, ['list', 'deployments', '-n', 'shop'])).toBe(false)
      for (const kind of ['compose', 'git', 'helm']) {
        const request = { kind, namespace: 'shop', name: 'shop' }
        expect((await callMethod(page, 'muster.view.v1.ViewService/WatchProject', request)).status()).toBe(403)
      }
    })
  },
  ['viewer', 'editor'],
)
