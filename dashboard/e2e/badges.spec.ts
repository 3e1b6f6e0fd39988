import { spawnSync } from 'node:child_process'
import { expect, kubectl, test } from './fixtures'

const sites = [
  { name: 'all', failEvery: 1, status: /^\d+% errors$/, tone: /\bbad\b/ },
  { name: 'half', failEvery: 2, status: /^[45]\d% errors$/, tone: /\b(warn|bad)\b/ },
  { name: 'few', failEvery: 12, status: /^\d% errors$/, tone: /warn/ },
  { name: 'none', failEvery: 0, status: /^Ready$/, tone: /good/ },
]

function deployment(name: string, container: object) {
  const labels = { app: name }
  const readinessProbe = { httpGet: { path: '/healthz', port: 8080 } }
  const containers = [{ name, image: 'shop.example/catalog:3.1.0', readinessProbe, ...container }]
  const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } }
  return JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec })
}

function deploySites(namespace: string) {
  const run = (args: string[], input?: string) => kubectl(['-n', namespace, ...args], { input })
  const host = (name: string) => `${name}.${namespace}.test`
  for (const { name, failEvery } of sites) {
    run(['apply', '-f-'], deployment(name, { env: [{ name: 'FAIL_EVERY', value: `${failEvery}` }] }))
    run(['expose', 'deployment', name, '--port=8080'])
    run(['create', 'ingress', name, `--rule=${host(name)}/*=${name}:8080`])
  }
  run(['rollout', 'status', 'deployment', '--timeout=60s'])
  const env = [
    { name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } },
    { name: 'TARGET', value: 'http://$(NODE)' },
  ]
  run(['apply', '-f-'], deployment('visitors', { env, args: sites.map(({ name }) => host(name)) }))
}

test.use({ user: 'viewer' })

test('pages, lists and muster status agree about ready pods whose requests fail', async ({ page, namespace }) => {
  test.setTimeout(300_000)
  deploySites(namespace)
  const badge = page.locator('.page-header .status')
  for (const { name, status, tone } of sites) {
    await page.goto(`/applications/deployments.apps/${namespace}/${name}`)
    await expect(badge).toHaveText(status, { timeout: 120_000 })
    await expect(badge).toHaveClass(tone, { timeout: 120_000 })
    const errors = page.locator('.chart-legend', { hasText: '5xx' }).locator('strong')
    await expect(errors).toHaveText(name === 'none' ? '0/s' : /[1-9]/)
  }
  for (const list of ['/applications', '/resources/services', '/resources/ingresses.networking.k8s.io']) {
    await page.goto(`${list}?ns=${namespace}`)
    await expect(page.locator('main .status:is(.warn, .bad)', { hasText: '% errors' })).toHaveCount(3)
  }
  const { stdout } = spawnSync('muster', ['status', '-n', namespace], { encoding: 'utf8' })
  for (const { name, failEvery } of sites) {
    expect(stdout.includes(`Requests to ${name}.${namespace}.test fail`)).toBe(failEvery > 0)
  }
})

test.describe('admin', () => {
  test.use({ user: 'admin' })
  test('a badge is not green while its chart is ahead of it', async ({ page }) => {
    await page.route('**/query_range', (route) => {
      const { end, step } = route.request().postDataJSON()
      const result = [{ metric: {}, values: [[Math.floor(end / step) * step, '1']] }]
      return route.fulfill({ json: { data: { result } } })
    })
    await page.goto('/applications/deployments.apps/shop/storefront')
    await expect(page.locator('.page-header .status')).toHaveText(/errors/)
  })
})
