import { expect, expectAccessible, kubectl, test } from './fixtures'

test('shows the servers, the certificates and a requested backup', async ({ page }) => {
  await page.goto('/cluster')
  await expect(page.getByRole('table', { name: 'Servers' }).getByRole('row', { name: /Healthy Leader/ })).toHaveCount(1)
  await expect(page.getByRole('row', { name: /Cluster CA Expires in \d+y/ })).toBeVisible()

  await page.getByRole('link', { name: 'All backups' }).click()
  await expect(page.getByText('Your data is not backed up')).toBeVisible()
  const newest = page
    .getByRole('table', { name: /^Backups in/ })
    .first()
    .getByRole('row')
    .nth(1)
  const [previous = 'no earlier file'] = await newest.getByText(/\.age$/).allTextContents()
  await page.getByRole('button', { name: 'Back up now' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Back up', exact: true }).click()
  await expect(page.getByText('The backup is complete')).toBeVisible()
  await expect(newest.filter({ hasNotText: previous })).toContainText('Passed')
  await expectAccessible(page)
})

test('offers leadership only to healthy followers, and explains a lost quorum', async ({ page }) => {
  let state = 'MEMBER_STATE_HEALTHY'
  await page.route('**/GetControlPlane', async (route) => {
    const json = await (await route.fetch()).json()
    const [leader] = json.raft.members
    const follower = { ...leader, leader: false }
    json.raft.members = [
      leader,
      { ...follower, id: 'second', state },
      { ...follower, id: 'third', state: 'MEMBER_STATE_UNREACHABLE' },
    ]
    await route.fulfill({ json })
  })
  await page.route('**/TransferLeadership', (route) => route.fulfill({ json: route.request().postDataJSON() }))
  await page.goto('/cluster')
  await expect(page.getByText('2 of 3 voters responding; quorum needs 2')).toBeVisible()
  await page.getByRole('button', { name: 'Transfer leadership' }).click()
  await page.locator('.modal').getByRole('button', { name: 'Transfer leadership' }).click()
  await expect(page.getByText('second is the leader.')).toBeVisible()
  state = 'MEMBER_STATE_UNREACHABLE'
  await expect(page.getByText('cannot reach a quorum')).toBeVisible()
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

test('creates a join token only on request', async ({ page }) => {
  const requests: unknown[] = []
  page.on('request', (request) => request.url().endsWith('/CreateToken') && requests.push(request.postDataJSON()))
  await page.goto('/nodes')
  await page.getByRole('button', { name: 'Add a node' }).click()
  await expectAccessible(page)
  expect(requests).toEqual([])
  await page.getByRole('button', { name: 'Create a join token' }).click()
  await expect(page.getByRole('dialog').getByRole('code')).toHaveText(/^sh install\.sh --role node --join \S{40,}$/)
  expect(requests).toMatchObject([{ roles: ['CERTIFICATE_ROLE_NODE'] }])
})

test('leads from the list of nodes to a node and its pods', { tag: '@short' }, async ({ page }) => {
  const [pod = '', node = ''] = kubectl([
    'get',
    'pods',
    '-n',
    'shop',
    '--field-selector=status.phase=Running',
    '-o',
    'jsonpath={.items[0].metadata.name} {.items[0].spec.nodeName}',
  ]).split(' ')
  await page.goto('/nodes')
  await expect(page.getByRole('row', { name: node }).getByRole('img', { name: /^CPU requested: .*%/ })).toBeVisible()
  await expectAccessible(page)
  await page.getByRole('link', { name: node, exact: true }).click()
  await expect(page.getByRole('region', { name: 'Machine' })).toContainText('containerd://')
  await expectAccessible(page)
  await page.getByRole('tab', { name: 'Pods' }).click()
  await page.getByRole('searchbox', { name: 'Filter pods' }).fill(pod)
  await expect(page.getByRole('link', { name: pod })).toBeVisible()
})

test.describe('tenant', () => {
  test.use({ user: 'tenant' })
  test('is told which permissions are missing, and cannot drain', { tag: '@failover' }, async ({
    page,
    killLeader,
  }) => {
    await killLeader()
    await page.goto('/cluster')
    await expect(page.getByText('You need permission to get controlplane.muster.io')).toBeVisible()
    await page.goto('/nodes')
    await expect(page.getByText('You need permission to list nodes')).toBeVisible()
    await page.goto('/nodes/node1')
    await expect(page.getByText('You need permission to get nodes')).toBeVisible()
    await expect(page.getByText(/^\d+ total$/)).toBeVisible()
    await expect(page.getByRole('button', { name: /^(Drain|Cordon)$/ })).toHaveCount(0)
  })
})
