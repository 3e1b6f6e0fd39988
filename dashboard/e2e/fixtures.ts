// The tests need a cluster with the applications of scenario/apply, and this environment:
//   DASHBOARD_URL      the dashboard's address on server1
//   KUBECONFIG         the administrator's kubeconfig
//   TENANT_KUBECONFIG  the kubeconfig of the user alex, who administers only the namespace payments
//   CLUSTER_NAME, CLUSTER_DIR  the flags --name and --data-dir of muster dev
//   KILL_LEADER        optional: if set, the fixture killLeader kills the leader of three servers
//   DASHBOARD_ASSETS   optional: a build of the assets, which replaces those in the server's binary
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { type Browser, type BrowserContext, test as base, expect, type Page } from '@playwright/test'
import type axe from 'axe-core'

export { expect }

/** The users without cluster-wide permissions, and the ClusterRole that each gets in a test's namespace. */
const accounts = {
  tenant: { name: 'alex', role: 'admin' },
  editor: { name: 'eddie', role: 'edit' },
  viewer: { name: 'vera', role: 'view' },
}

export type User = 'admin' | keyof typeof accounts

const kubeconfigs: Partial<Record<User, string>> = {
  admin: process.env.KUBECONFIG,
  tenant: process.env.TENANT_KUBECONFIG,
}

/** Returns the path of a user's kubeconfig. A missing one is created alongside the administrator's. */
function kubeconfigOf(user: User): string | undefined {
  if (user === 'admin' || kubeconfigs[user]) return kubeconfigs[user]
  const path = join(dirname(`${kubeconfigs.admin}`), `${user}-${randomUUID()}.kubeconfig`)
  muster(['token', 'user', accounts[user].name, '--output', path])
  kubeconfigs[user] = path
  return path
}

const command =
  (name: string) =>
  (args: string[], { input, user = 'admin' }: { input?: string; user?: User } = {}) =>
    execFileSync(name, args, {
      input,
      encoding: 'utf8',
      stdio: 'pipe',
      env: { ...process.env, KUBECONFIG: kubeconfigOf(user) },
    }).trim()

/** These run a command as the administrator, return its output, and throw if it fails. */
export const kubectl = command('kubectl')
export const muster = command('muster')

/** Gives a user their role in a namespace. */
export function grant(user: User, namespace: string) {
  if (user === 'admin') return
  const { name, role } = accounts[user]
  kubectl(['create', 'rolebinding', name, `--clusterrole=${role}`, `--user=${name}`, '-n', namespace])
}

/** Returns the result of `kubectl auth can-i` with these arguments. */
export function canI(user: User, args: string[]): boolean {
  try {
    return kubectl(['auth', 'can-i', ...args], { user }) === 'yes'
  } catch (error) {
    if ((error as { stdout?: string }).stdout?.startsWith('no')) return false
    throw error
  }
}

/** Calls a JSON method as the user of the page. A failure causes no console error. */
export async function callMethod(page: Page, method: string, data: object) {
  const token = await page.evaluate(() => JSON.parse(localStorage.getItem('muster.session') ?? '{}').token)
  return page.request.post(`/muster/rpc/${method}`, { data, headers: { Authorization: `Bearer ${token}` } })
}

/** Runs a subcommand of muster dev, such as kill, for a member. */
export const dev = (verb: string, member: string) =>
  muster(['dev', verb, member, '--name', `${process.env.CLUSTER_NAME}`, '--data-dir', `${process.env.CLUSTER_DIR}`])

export const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
export const dialog = (page: Page) => page.getByRole('dialog').or(page.getByRole('alertdialog'))

/** Opens the link of `muster dashboard`, and waits for the overview. */
export async function logIn(page: Page, user: User = 'admin') {
  await page.goto(`/login${new URL(muster(['dashboard'], { user })).hash}`)
  await expect(page.getByRole('heading', { level: 1, name: 'Overview' })).toBeVisible()
}

const axeSource = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** Returns axe's serious and critical findings on the page as it is now. */
export async function accessibilityFindings(page: Page): Promise<string[]> {
  await page.evaluate(axeSource)
  return page.evaluate(async () => {
    // Text that is fading in has too little contrast.
    for (const animation of document.getAnimations()) {
      if (animation.effect?.getComputedTiming().endTime !== Infinity) animation.finish()
    }
    const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({ resultTypes: ['violations'] })
    return violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.slice(0, 3).map((node) => `${id}: ${node.html} ${node.failureSummary}`))
  })
}

export const expectAccessible = async (page: Page) => expect(await accessibilityFindings(page)).toEqual([])

/** Serves another build of the assets, under the server's headers. */
async function replaceAssets(context: BrowserContext, directory: string) {
  const origin = process.env.DASHBOARD_URL
  // Chromium treats a replaced page as a public site, which needs this permission to reach the cluster.
  await context.grantPermissions(['local-network-access'], { origin })
  await context.route(`${origin}/**`, async (route) => {
    const { pathname } = new URL(route.request().url())
    if (pathname.startsWith('/assets/')) return route.fulfill({ path: directory + pathname })
    if (!route.request().isNavigationRequest() || pathname.startsWith('/muster/')) return route.fallback()
    const headers = (await route.fetch()).headers()
    const nonce = /'nonce-([^']+)'/.exec(headers['content-security-policy'] ?? '')?.[1] ?? ''
    await route.fulfill({
      contentType: 'text/html',
      headers: { 'content-security-policy': headers['content-security-policy'] ?? '' },
      body: readFileSync(`${directory}/index.html`, 'utf8').replaceAll('CSP_NONCE', nonce),
    })
  })
}

/** Opens a page for a second person, who shares no session with the test's page. */
export async function newGuest(browser: Browser) {
  const page = await browser.newPage()
  if (process.env.DASHBOARD_ASSETS) await replaceAssets(page.context(), process.env.DASHBOARD_ASSETS)
  return page
}

/** Waits until all servers are healthy, moves the leadership away from one of them, and returns the leader. */
async function leaderOtherThan(server: string) {
  let members: { id: string; leader: boolean; state: string }[] = []
  const states = () => {
    members = JSON.parse(muster(['members', '-o', 'json'])).members
    return members.map(({ state }) => state)
  }
  await expect.poll(states).toEqual(Array(3).fill('MEMBER_STATE_HEALTHY'))
  const others = members.filter(({ id }) => id !== server)
  const leader = others.find(({ leader }) => leader)
  if (leader) return leader.id
  // Raft abandons a transfer after one election timeout, which a busy machine or a restarted server can exceed.
  const failures: unknown[] = []
  for (const { id } of others) {
    try {
      muster(['members', 'transfer', id])
      return id
    } catch (error) {
      failures.push(error)
    }
  }
  throw new Error(failures.join('\n'))
}

interface Fixtures {
  /** The user who is logged in when the test starts, or null. Set it with test.use. */
  user: User | null
  /** Console errors that the test causes on purpose. Any other error or policy violation fails the test. */
  expectedErrors: RegExp[]
  /** A new namespace, in which the test's user has their role. It is deleted after the test. */
  namespace: string
  /** Tests with the tag @failover call this in the middle of their task. Without KILL_LEADER, it does nothing. */
  killLeader: () => Promise<void>
}

export const test = base.extend<Fixtures>({
  user: ['admin', { option: true }],
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
  expectedErrors: ({}, use) => use([]),
  namespace: async ({ user }, use) => {
    const name = `test-${Date.now().toString(36).slice(-5)}`
    kubectl(['create', 'namespace', name])
    if (user) grant(user, name)
    await use(name)
    kubectl(['delete', 'namespace', name, '--wait=false', '--ignore-not-found'])
  },
  context: async ({ context, expectedErrors }, use) => {
    const errors: string[] = []
    context.on('weberror', (error) => errors.push(String(error.error().stack)))
    context.on('dialog', (dialog) => (dialog.type() === 'alert' ? errors.push('alert') : dialog.accept()))
    // Chromium reports violations of the Content-Security-Policy and failed requests here too.
    context.on('console', (entry) => entry.type() === 'error' && errors.push(`${entry.text()} ${entry.location().url}`))
    if (process.env.DASHBOARD_ASSETS) await replaceAssets(context, process.env.DASHBOARD_ASSETS)
    await use(context)
    expect(errors.filter((error) => !expectedErrors.some((pattern) => pattern.test(error)))).toEqual([])
  },
  page: async ({ page, user }, use) => {
    if (user) await logIn(page, user)
    await use(page)
  },
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
  killLeader: async ({}, use) => {
    let victim = ''
    await use(async () => {
      if (!process.env.KILL_LEADER) return
      victim = await leaderOtherThan('server1')
      dev('kill', victim)
    })
    if (victim) dev('start', victim)
  },
})

/** Declares tests once for each of the users. */
export function forEachUser(declare: (user: User) => void, users: User[] = ['admin', 'tenant']) {
  for (const user of users) {
    test.describe(user, () => {
      test.use({ user })
      declare(user)
    })
  }
}

/** The tags of a main task. Both users repeat the task while the leader is killed, and one runs it in the short subset. */
export const flow = (user: User, short: User) => (user === short ? ['@failover', '@short'] : ['@failover'])
