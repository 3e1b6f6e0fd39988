import { execFileSync } from 'node:child_process'
import type { Page } from '@playwright/test'
import {
  button,
  callMethod,
  canI,
  dev,
  dialog,
  expect,
  expectAccessible,
  forEachUser,
  kubectl,
  muster,
  test,
} from './fixtures'

const workload = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: notes
        image: shop.example/catalog:3.1.0
        command: [/bin/busybox, sleep, "600"]
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

const service = 'muster.recovery.v1.RecoveryService'

function shell(namespace: string, script: string) {
  kubectl(['rollout', 'status', '-n', namespace, 'deployment/notes', '--timeout=60s'])
  return kubectl(['exec', 'deployment/notes', '-n', namespace, '--', '/bin/busybox', 'sh', '-c', script])
}

function deploy(namespace: string, row?: string) {
  kubectl(['apply', '-n', namespace, '-f', '-'], { input: workload })
  if (row) shell(namespace, `echo ${row} >/data/row`)
}

const expectRow = (namespace: string, row: string) =>
  expect(() => expect(shell(namespace, 'cat /data/row')).toBe(row)).toPass({ timeout: 60_000 })

const point = (page: Page, source: string) =>
  page.getByRole('list', { name: 'Restore points' }).getByRole('listitem').filter({ hasText: source }).first()

async function restore(page: Page, source: string) {
  await point(page, source).getByRole('button').click()
  await expect(dialog(page)).toContainText('No data is replaced')
  await dialog(page).getByRole('button', { name: 'Restore' }).click()
  await expect(page.getByText('The restore is complete.')).toBeVisible()
}

async function replace(page: Page, source: string) {
  await point(page, source).getByRole('button').click()
  await page.getByRole('radio', { name: 'In place' }).check()
  await expect(dialog(page)).toContainText(/These pods stop.*notes-.*goes to the trash/)
  await expect(button(page, 'Replace data')).toBeDisabled()
  await page.getByLabel('Type data to confirm').fill('data')
  await expectAccessible(page)
  await button(page, 'Replace data').click()
  await expect(dialog(page)).toBeHidden()
}

async function download(page: Page) {
  await button(page, 'Download').click()
  const started = page.waitForEvent('download')
  await dialog(page).getByRole('button', { name: 'Download' }).click()
  return started
}

test.beforeAll(() => muster(['volume', 'snapshot-api']))

test('restores a snapshot into a copy, and in place after the tab closes', async ({ page, namespace }) => {
  test.slow()
  deploy(namespace, 'first')
  await page.goto(`/volumes/${namespace}/data`)
  await button(page, 'Take a snapshot').click()
  await button(page, 'Take snapshot').click()
  await expect(point(page, 'Snapshot').getByRole('button')).toBeEnabled()
  await expectAccessible(page)
  shell(namespace, 'echo second >/data/row')

  await restore(page, 'Snapshot')
  const file = await download(page)
  expect(file.url()).toMatch(/-data-restored-[\d-]+\.tar$/)
  expect(file.suggestedFilename()).toMatch(/\.tar$/)
  expect(execFileSync('tar', ['-xOf', await file.path()], { encoding: 'utf8' })).toBe('first\n')
  await expectRow(namespace, 'second')

  await page.goto(`/volumes/${namespace}/data`)
  await replace(page, 'Snapshot')
  await page.close()
  await expectRow(namespace, 'first')
})

test('finds and restores the volume of a deleted namespace', async ({ page, namespace }) => {
  deploy(namespace, 'first')
  kubectl(['delete', 'namespace', namespace])
  await page.goto('/volumes')
  await page
    .getByRole('table', { name: 'Deleted volumes' })
    .getByRole('link', { name: `${namespace}/data` })
    .click()
  await restore(page, 'Trash')
  deploy(namespace)
  await expectRow(namespace, 'first')
})

test('an interrupted download fails', { tag: '@nodeloss' }, async ({ page, namespace }) => {
  test.slow()
  deploy(namespace)
  shell(namespace, 'busybox dd if=/dev/urandom of=/data/large bs=1M count=400')
  const node = kubectl(['get', 'pods', '-n', namespace, '-o', 'jsonpath={.items[0].spec.nodeName}'])
  await page.goto(`/volumes/${namespace}/data`)
  const file = await download(page)
  dev('kill', node)
  try {
    expect(await file.failure()).not.toBeNull()
  } finally {
    dev('start', node)
  }
})

test('promotes the standby after a node failure', { tag: '@nodeloss' }, async ({ page, namespace }) => {
  test.slow()
  deploy(namespace, 'first')
  const pv = kubectl(['get', 'pvc', 'data', '-n', namespace, '-o', 'jsonpath={.spec.volumeName}'])
  const node = kubectl(['get', 'pods', '-n', namespace, '-o', 'jsonpath={.items[0].spec.nodeName}'])
  kubectl(['annotate', 'pv', pv, 'muster.io/standby=true'])
  await page.goto(`/volumes/${namespace}/data`)
  await expect(page.getByRole('region', { name: 'Protection' })).toContainText('Current')
  dev('kill', node)
  try {
    await button(page, 'Promote standby').click()
    await page.getByLabel('Type data to confirm').fill('data')
    await button(page, 'Promote').click()
    await expect(page.getByRole('region', { name: 'Details' })).not.toContainText(node)
    await expectRow(namespace, 'first')
  } finally {
    dev('start', node)
  }
})

forEachUser(
  (user) =>
    test('sees and restores what kubectl allows', async ({ page, namespace }) => {
      test.slow()
      deploy(namespace, 'first')
      muster(['volume', 'snapshot', 'pvc/data', '-n', namespace])
      kubectl(['delete', '-n', namespace, '-f', '-'], { input: workload })
      deploy(namespace, 'second')
      const may = (...args: string[]) => canI(user, [...args, '-n', namespace])
      await page.goto(`/volumes/${namespace}/data`)
      await expect(page.getByText('Backups are hidden')).toBeVisible()
      await expect(page.getByText('Snapshots are hidden')).toBeVisible({ visible: !may('list', 'volumesnapshots') })
      await expect(button(page, 'Take a snapshot')).toBeEnabled({ enabled: may('create', 'volumesnapshots') })
      await expect(button(page, 'Download')).toBeEnabled({ enabled: may('create', 'pods') })
      await expect(point(page, 'Trash').getByRole('button')).toBeEnabled({ enabled: may('create', 'pvc') })

      const claim = { namespace, claim: 'data' }
      const status = async (method: string, data: object) => (await callMethod(page, method, data)).status()
      const { points } = await (await callMethod(page, `${service}/ListPoints`, claim)).json()
      expect(points).toMatchObject([{ source: 'SOURCE_TRASH' }])
      expect(await status(`${service}/ListPoints`, {})).toBe(403)
      expect(await status(`${service}/Restore`, { ...claim, point: 'backup/any.age' })).toBe(403)
      expect(await status('muster.transfer.v1.TransferService/Export', claim)).toBe(may('create', 'pods') ? 200 : 403)
      if (!may('create', 'pvc')) {
        expect(await status(`${service}/Restore`, { ...claim, point: points[0].id })).toBe(403)
        return
      }
      for (const row of ['first', 'second']) {
        await replace(page, 'Trash')
        await expect(page.getByText('The restore is complete.')).toBeVisible({ timeout: 60_000 })
        await expectRow(namespace, row)
        await page.reload()
      }
    }),
  ['viewer', 'editor'],
)
