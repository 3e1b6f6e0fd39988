// Objects of unusual names and shapes, and actions at unfortunate moments.
import type { Page } from '@playwright/test'
import { button, dialog, expect, kubectl, test } from './fixtures'

const image = 'shop.example/storefront:1.8.2'
const create = (namespace: string, ...objects: object[]) =>
  kubectl(['create', '-n', namespace, '-f-'], { input: objects.map((object) => JSON.stringify(object)).join('\n') })

async function fromPalette(page: Page, action: string) {
  await page.keyboard.press('Control+k')
  await page.getByRole('menuitem', { name: action, exact: true }).click()
}

const labels = { app: 'web' }
const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image }] } }

/** Creates a StatefulSet whose pods are never scheduled, and opens its page. */
async function openStatefulSet(page: Page, namespace: string) {
  const spec = {
    replicas: 0,
    selector: { matchLabels: labels },
    template: { ...template, spec: { ...template.spec, schedulingGates: [{ name: 'example.com/never' }] } },
    persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Delete' },
  }
  create(namespace, { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'web' }, spec })
  await page.goto(`/applications/statefulsets.apps/${namespace}/web`)
  await expect(button(page, 'Scale')).toBeVisible()
}

test('shows, edits and deletes an object with reserved characters in its name', async ({ page, namespace }) => {
  const name = 'system:a,b=c?d#é +@'
  create(namespace, { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'Role', metadata: { name } })
  await page.goto(`/resources/roles.rbac.authorization.k8s.io?ns=${namespace}`)
  await page.getByRole('link', { name }).click()
  await expect(page.getByRole('heading', { level: 1 })).toHaveText(name)
  await button(page, 'More actions').click()
  await page.getByRole('menuitem', { name: 'Edit YAML' }).click()
  await expect(page.getByRole('textbox', { name: 'YAML' })).toContainText('kind: Role')
  await page.goBack()
  await page.reload()
  await expect(button(page, 'More actions')).toBeVisible()
  await fromPalette(page, 'Delete')
  await button(page, 'Delete').click()
  await expect(page.getByText(`No Roles in ${namespace}`)).toBeVisible()
})

test('shows a custom resource with malformed conditions', async ({ page, namespace }) => {
  const group = `${namespace}.example.com`
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  const versions = [{ name: 'v1', served: true, storage: true, schema }]
  const spec = { group, scope: 'Namespaced', names: { kind: 'Odd', plural: 'odds' }, versions }
  const metadata = { name: `odds.${group}` }
  create(namespace, { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', metadata, spec })
  try {
    kubectl(['wait', `crd/${metadata.name}`, '--for=condition=Established'])
    const conditions = [null, 1, { type: 'Ready', status: {}, lastTransitionTime: 'yesterday' }]
    const parents = [null, { parentRef: { name: 'gateway' }, conditions: [{ type: 'Accepted', status: 'False' }] }]
    const status = { conditions, parents }
    create(namespace, { apiVersion: `${group}/v1`, kind: 'Odd', metadata: { name: 'a' }, status })
    await page.goto(`/resources/customresourcedefinitions.apiextensions.k8s.io/-/${metadata.name}`)
    await page.getByRole('link', { name: 'List objects' }).click()
    await page.getByRole('link', { name: 'a', exact: true }).click()
    await expect(page.getByRole('region', { name: 'Conditions' })).toContainText(/Ready.*Accepted \(gateway\)False/)
  } finally {
    kubectl(['delete', 'crd', metadata.name, '--wait=false'])
  }
})

test('shows a binary value of a Secret in base64', async ({ page, namespace }) => {
  create(namespace, { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, data: { key: '/wD+' } })
  await page.goto(`/resources/secrets/${namespace}/keys`)
  await button(page, 'Show key (binary, in base64)').click()
  await expect(page.getByText('/wD+')).toBeVisible()
})

test('warns before volumes are deleted, also if the replicas change meanwhile', async ({ page, namespace }) => {
  await openStatefulSet(page, namespace)
  await button(page, 'Scale').click()
  await page.getByRole('spinbutton', { name: 'Replicas' }).fill('1')
  kubectl(['scale', 'statefulset/web', '--replicas=2', '-n', namespace])
  await expect(dialog(page)).toContainText('whenScaled: Delete')
  await expect(dialog(page).getByRole('button', { name: 'Scale' })).toBeDisabled()
  await button(page, 'Cancel').click()
  await fromPalette(page, 'Delete')
  await expect(dialog(page)).toContainText('whenDeleted: Delete')
  await expect(button(page, 'Delete')).toBeDisabled()
})

test('reports a failure after the dialog was closed', async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/ERR_FAILED/)
  await openStatefulSet(page, namespace)
  await page.route(/statefulsets\/web\?/, async (route) => {
    await button(page, 'Close').click()
    await route.abort()
  })
  await button(page, 'Restart').click()
  await dialog(page).getByRole('button', { name: 'Restart' }).click()
  await expect(page.getByText('The action may have taken effect.')).toBeVisible()
})

test('keeps the page if the script of a dialog cannot be loaded', async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/ERR_FAILED|Failed to fetch/)
  await openStatefulSet(page, namespace)
  await page.route(/\/assets\/Rollback|:\d+\/$/, (route) => route.abort())
  await button(page, 'Roll back').click()
  await expect(dialog(page)).toContainText('This dialog could not be displayed')
  await button(page, 'Close').click()
  await button(page, 'Scale').click()
  await expect(page.getByRole('spinbutton', { name: 'Replicas' })).toBeVisible()
})

test('resumes and suspends a Job with a sidecar', async ({ page, namespace }) => {
  const initContainers = [{ name: 'proxy', image, restartPolicy: 'Always' }]
  const pod = { ...template.spec, initContainers, restartPolicy: 'Never', schedulingGates: [{ name: 'example.com/a' }] }
  const spec = { suspend: true, template: { spec: pod } }
  create(namespace, { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'report' }, spec })
  await page.goto(`/applications/jobs.batch/${namespace}/report`)
  await button(page, 'Resume').click()
  await dialog(page).getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('list', { name: 'Pods' }).getByRole('link').click()
  await expect(page.getByRole('region', { name: 'Containers' })).toContainText('proxySidecar')
  await page.goBack()
  await expect(button(page, 'More actions')).toBeVisible()
  await fromPalette(page, 'Suspend')
  await button(page, 'Suspend').click()
  await expect(button(page, 'Resume')).toBeVisible()
})

test('an undo whose preview is out of date shows a new preview', async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/status of 409/)
  await openStatefulSet(page, namespace)
  kubectl(['label', 'statefulset/web', 'first=1', '-n', namespace])
  await fromPalette(page, 'Undo the latest change')
  await expect(dialog(page).getByRole('deletion').last()).toContainText('first')
  kubectl(['label', 'statefulset/web', 'second=2', '-n', namespace])
  await button(page, 'Undo').click()
  await expect(dialog(page)).toContainText('changed since the preview')
  await expect(dialog(page).getByRole('deletion').last()).toContainText('second')
})

test('a hidden tab ends its streams, and catches up when it is shown', async ({ page, namespace }) => {
  const setHidden = (value: boolean) =>
    page.evaluate((value) => {
      Object.defineProperty(document, 'hidden', { value, configurable: true })
      document.dispatchEvent(new Event('visibilitychange'))
    }, value)
  await page.clock.install()
  await page.goto(`/resources/secrets?ns=${namespace}`)
  await expect(page.getByText(`No Secrets in ${namespace}`)).toBeVisible()
  await setHidden(true)
  await page.clock.fastForward(31_000)
  kubectl(['create', 'secret', 'generic', 'late', '-n', namespace])
  await page.clock.runFor(5000)
  // The request takes at least as long as an update would.
  await page.evaluate(() => fetch('/').then((response) => response.text()))
  await expect(page.getByRole('link', { name: 'late' })).toBeHidden()
  await setHidden(false)
  await expect(page.getByRole('link', { name: 'late' })).toBeVisible()
})

test('the streams of a session end with the session', async ({ page }) => {
  // The first page may still be opening its socket.
  await page.goto('about:blank')
  const opened = page.waitForEvent('websocket')
  await page.goto('/')
  const socket = await opened
  await expect(page.getByRole('heading', { level: 1, name: 'Overview' })).toBeVisible()
  // This is what a logout in another tab does.
  await page.evaluate(() => {
    localStorage.removeItem('muster.session')
    dispatchEvent(new StorageEvent('storage', { key: 'muster.session' }))
  })
  await expect.poll(() => socket.isClosed()).toBe(true)
})
