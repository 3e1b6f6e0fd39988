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
import { confirm, field, inspect, link } from './forms'
import { apply } from './projects'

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

const expectRestored = (page: Page) =>
  expect(dialog(page).getByText('The restore is complete.')).toBeVisible({ timeout: 90_000 })

/** Confirms a plan that replaces data. */
async function confirmReplacement(page: Page, name: string) {
  await expect(dialog(page)).toContainText(/Stop pod.*Replace the data of PVC.*Keep the present data/)
  await expect(dialog(page).getByRole('button', { name: 'Restore' })).toBeDisabled()
  await field(page, `Type ${name} to confirm`).fill(name)
  await inspect(page, `restore-plan-${name}`)
  await confirm(page, 'Restore')
  await expect(page.getByRole('dialog', { name: new RegExp(`^Restor(ing|ed) ${name}$`) })).toBeVisible()
}

async function replace(page: Page, source: string) {
  await point(page, source).getByRole('button').click()
  await confirmReplacement(page, 'data')
}

/** Deploys or deletes the Compose project notes, whose service has a volume and a version. A new command causes a capture. */
function compose(namespace: string, version: string, ...args: string[]) {
  const input = `
name: notes
services:
  notes:
    image: shop.example/catalog:3.1.0
    entrypoint: [/bin/busybox, sleep, "60${version}"]
    stop_grace_period: 1s
    environment: {VERSION: "${version}"}
    volumes: ["data:/data"]
volumes: {data: {}}
`
  muster(['compose', '-f', '-', '--namespace', namespace, ...args], { input })
}

/** Without access to the history, a deleted application gets only its data. */
function grantHistory(namespace: string) {
  const metadata = { namespace, name: 'history' }
  const rbac = { apiVersion: 'rbac.authorization.k8s.io/v1', metadata }
  const subjects = [{ kind: 'User', name: 'eddie' }]
  apply([
    { ...rbac, kind: 'Role', rules: [{ apiGroups: ['muster.io'], resources: ['history'], verbs: ['list'] }] },
    { ...rbac, kind: 'RoleBinding', roleRef: { kind: 'Role', name: 'history' }, subjects },
  ])
}

const deletedApplication = (page: Page) =>
  page.getByRole('table', { name: 'Deleted applications' }).getByRole('row').filter({ hasText: 'notes' })

async function download(page: Page) {
  await button(page, 'Download').click()
  const started = page.waitForEvent('download')
  await dialog(page).getByRole('button', { name: 'Download' }).click()
  return started
}

test('restores a snapshot into a copy, and in place after the tab closes', async ({ page, namespace }) => {
  test.slow()
  deploy(namespace, 'first')
  await page.goto(`/volumes/${namespace}/data`)
  await button(page, 'Take a snapshot').click()
  await button(page, 'Take snapshot').click()
  await expect(point(page, 'Snapshot').getByRole('button')).toBeEnabled()
  await expectAccessible(page)
  shell(namespace, 'echo second >/data/row')

  await point(page, 'Snapshot').getByRole('button').click()
  await page.getByRole('radio', { name: 'Into a copy' }).check()
  await expect(dialog(page)).toContainText('Create PVC data-restored')
  await inspect(page, 'restore-copy')
  await confirm(page, 'Restore')
  await expectRestored(page)
  await link(page, 'Open the copy').click()
  const file = await download(page)
  expect(file.url()).toMatch(/-data-restored-[\d-]+\.tar$/)
  expect(file.suggestedFilename()).toMatch(/\.tar$/)
  expect(execFileSync('tar', ['-xOf', await file.path()], { encoding: 'utf8' })).toBe('first\n')
  await expectRow(namespace, 'second')

  await page.goto(`/volumes/${namespace}/data`)
  await replace(page, 'Snapshot')
  await expect(dialog(page)).toContainText(/PVC data|Pod notes|is complete/)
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
  await point(page, 'Before a deletion').getByRole('button').click()
  await expect(dialog(page)).toContainText(`Create namespace ${namespace}`)
  await confirm(page, 'Restore')
  await expectRestored(page)
  deploy(namespace)
  await expectRow(namespace, 'first')
})

forEachUser(
  (user) => {
    test('rolls back an update with its data, and reverses that', async ({ page, namespace }) => {
      test.slow()
      compose(namespace, '1', 'up', '--wait')
      shell(namespace, 'echo first >/data/row')
      compose(namespace, '2', 'up', '--wait')
      shell(namespace, 'echo second >/data/row')
      const state = () => shell(namespace, 'echo $VERSION $(cat /data/row)')

      await page.goto(`/projects/compose/${namespace}/notes`)
      await page.getByRole('tab', { name: 'Restore points' }).click()
      await point(page, 'Before an update').getByRole('button').click()
      await expect(dialog(page)).toContainText('Deploy revision 1 in place of revision 2.')
      await confirmReplacement(page, 'notes')
      await expectRestored(page)
      await inspect(page, 'restore-complete')
      expect(state()).toBe('1 first')

      await confirm(page, 'Reverse the restore')
      await confirmReplacement(page, 'notes')
      await expectRestored(page)
      expect(state()).toBe('2 second')
      await confirm(page, 'Done')
      await expect(point(page, 'Replaced data')).toBeVisible()
      await inspect(page, 'restore-points')
    })

    test('restores a deleted application with one button', async ({ page, namespace }) => {
      test.slow()
      grantHistory(namespace)
      compose(namespace, '1', 'up', '--wait')
      shell(namespace, 'echo first >/data/row')
      compose(namespace, '1', 'down', '--volumes', '--yes')
      await page.goto(`/applications?ns=${namespace}`)
      await expect(deletedApplication(page)).toContainText('Volume: data')
      await inspect(page, 'restore-deleted')
      await deletedApplication(page).getByRole('button', { name: 'Restore' }).click()
      // An editor may not create the PersistentVolume with which the workloads would return.
      await expect(dialog(page)).toContainText(user === 'editor' ? 'deploy the workloads again' : 'deployment/notes')
      await inspect(page, 'restore-deleted-plan')
      await confirm(page, 'Restore')
      await expectRestored(page)
      await confirm(page, 'Done')
      if (user === 'editor') {
        compose(namespace, '1', 'up', '--wait')
        await page.reload()
      }
      await expect(deletedApplication(page)).toBeHidden()
      await expectRow(namespace, 'first')
    })
  },
  ['admin', 'editor'],
)

test('asks which of two deletions to restore', async ({ page, namespace }) => {
  test.slow()
  for (const row of ['first', 'second']) {
    compose(namespace, '1', 'up', '--wait')
    shell(namespace, `echo ${row} >/data/row`)
    compose(namespace, '1', 'down', '--volumes', '--yes')
  }
  await page.goto(`/applications?ns=${namespace}`)
  await deletedApplication(page).getByRole('button', { name: 'Restore' }).click()
  const choices = dialog(page).getByRole('listitem').getByRole('button')
  await expect(choices).toHaveCount(2)
  await inspect(page, 'restore-choice')
  await choices.last().click()
  await confirm(page, 'Restore')
  await expectRestored(page)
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
      await expect(point(page, 'Before a deletion').getByRole('button')).toBeEnabled({ enabled: may('create', 'pvc') })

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
      await replace(page, 'Before a deletion')
      await expectRestored(page)
      await expectRow(namespace, 'first')
      await page.reload()
      await replace(page, 'Replaced data')
      await expectRestored(page)
      await expectRow(namespace, 'second')
    }),
  ['viewer', 'editor'],
)
