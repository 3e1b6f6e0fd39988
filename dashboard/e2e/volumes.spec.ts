import { button, expect, expectAccessible, grant, kubectl, test } from './fixtures'
import { inspect } from './forms'

const workload = (storageClass: string) => `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node2]}]}}
      terminationGracePeriodSeconds: 1
      containers:
      - name: notes
        image: shop.example/catalog:3.1.0
        command: [/bin/busybox, sleep, "600"]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: ${storageClass}, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
`

const standbyClass = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: with-standby}
provisioner: muster.io/local
volumeBindingMode: WaitForFirstConsumer
parameters: {standby: "true"}
`

function deploy(namespace: string, storageClass: string) {
  kubectl(['apply', '-f', '-'], { input: standbyClass })
  kubectl(['apply', '-n', namespace, '-f', '-'], { input: workload(storageClass) })
  kubectl(['rollout', 'status', '-n', namespace, 'statefulset/notes', '--timeout=30s'])
}

const nodeOf = (namespace: string) =>
  kubectl(['get', 'pod', 'notes-0', '-n', namespace, '--ignore-not-found', '-o', 'jsonpath={.spec.nodeName}'])

test('says that a volume is unprotected until it has a standby', async ({ page, namespace }) => {
  deploy(namespace, 'local')
  await page.goto(`/volumes?ns=${namespace}`)
  const row = page.getByRole('row', { name: `${namespace}/data-notes-0` })
  await expect(row).toContainText(nodeOf(namespace))
  await expect(row).toContainText('Not backed up')
  await expect(page.getByText('1 volume is unprotected')).toContainText('Set up backups')
  await expectAccessible(page)

  const pv = kubectl(['get', 'pvc', 'data-notes-0', '-n', namespace, '-o', 'jsonpath={.spec.volumeName}'])
  kubectl(['annotate', 'pv', pv, 'muster.io/standby=true'])
  await expect(row).toContainText(/Current.*On .* old/, { timeout: 30_000 })
  await expect(page.getByText('1 volume is unprotected')).toBeHidden()
})

test('a drain takes the volumes along', async ({ page, namespace }) => {
  test.slow()
  deploy(namespace, 'local')
  const node = nodeOf(namespace)
  const shell = (script: string) =>
    kubectl(['exec', 'notes-0', '-n', namespace, '--', '/bin/busybox', 'sh', '-c', script])
  shell('echo kept >/data/file')
  try {
    await page.goto(`/nodes/${node}`)
    await button(page, 'Drain').click()
    const dialog = page.getByRole('alertdialog')
    await dialog.getByRole('checkbox', { name: /^Move \d+ local volume/ }).check()
    await expect(dialog.getByRole('row', { name: `${namespace}/notes-0` })).toContainText('Its local volumes move')
    for (const consent of await dialog.getByRole('checkbox').all()) await consent.check()
    await dialog.getByRole('button', { name: 'Drain' }).click()
    const status = page.getByRole('region', { name: 'Drain' }).getByRole('status')
    await expect(status).toContainText('Drained', { timeout: 90_000 })
    kubectl(['rollout', 'status', '-n', namespace, 'statefulset/notes', '--timeout=30s'])
    expect(nodeOf(namespace)).not.toBe(node)
    expect(shell('/bin/busybox cat /data/file')).toBe('kept')
  } finally {
    kubectl(['uncordon', node])
  }
})

test.describe('a tenant', () => {
  test.use({ user: 'tenant' })

  test('sees the age of the standby, but no backups', async ({ page, namespace }) => {
    deploy(namespace, 'with-standby')
    await page.goto(`/volumes?ns=${namespace}`)
    const row = page.getByRole('row', { name: `${namespace}/data-notes-0` })
    await expect(row).toContainText(/Replicated.* old/, { timeout: 30_000 })
    await expect(page.getByRole('columnheader', { name: 'Backup' })).toBeHidden()
  })
})

test.describe('a viewer', () => {
  test.use({ user: 'viewer' })

  test('opens the volumes of several namespaces, and sees no error', async ({ page, namespace }) => {
    const second = `${namespace}-second`
    kubectl(['create', 'namespace', second])
    grant('viewer', second)
    deploy(namespace, 'local')
    await page.goto('/volumes')
    const name = page.getByRole('link', { name: `${namespace}/data-notes-0` })
    await expect(name).toBeVisible()
    await expect(page.getByRole('region', { name: 'Deleted volumes' })).toContainText('A deleted volume is listed')
    await expect(page.locator('.notice')).toHaveCount(0)
    await inspect(page, 'volumes-viewer')
    await name.click()
    await expect(page.getByRole('region', { name: 'Details' })).toContainText('notes-0')
    await expect(page.getByRole('region', { name: 'Restore points' })).toContainText('No restore points')
    await expect(page.locator('.notice')).toHaveCount(0)
    await inspect(page, 'volume-viewer')
    kubectl(['delete', 'namespace', second, '--wait=false'])
  })
})
