import type { Page } from '@playwright/test'
import { button, dialog, expect, expectAccessible, kubectl, test } from './fixtures'
import { inspect, pasteVariables } from './forms'

const field = (page: Page, name: string) => page.getByRole('textbox', { name, exact: true })

const get = (namespace: string, object: string) => JSON.parse(kubectl(['-n', namespace, 'get', object, '-ojson']))

/** Returns the variables of the newest pod when the rollout is complete. */
function variables(namespace: string, name: string) {
  kubectl(['-n', namespace, 'rollout', 'status', `deployment/${name}`, '--timeout=1m'])
  const { items } = get(namespace, 'pods')
  const pod = items.find(({ metadata }: { metadata: { deletionTimestamp?: string } }) => !metadata.deletionTimestamp)
  const text = kubectl(['-n', namespace, 'exec', pod.metadata.name, '-c', name, '--', 'cat', '/proc/1/environ'])
  return text.split('\0')
}

async function apply(page: Page, name: string) {
  await button(page, 'Apply').click()
  await expect(page.getByRole('heading', { level: 1, name, exact: true })).toBeVisible()
}

test.use({ user: 'tenant' })

// The form looks for Secrets and Ingresses that may not exist.
test.beforeEach(({ expectedErrors }) => void expectedErrors.push(/status of 404/))

test('passes on a .env file, and restarts for a secret variable', { tag: '@short' }, async ({ page, namespace }) => {
  await page.goto(`/deploy?ns=${namespace}&image=shop.example/catalog:3.1.0&port=8080`)
  await pasteVariables(page, `# A comment\r\nexport A="two words" # why\r\nB='$(A) $$2a'\r\nC="x\\ty\r\nz"\r\n`)
  await button(page, 'Add a variable').click()
  await page.keyboard.type('TOKEN=first $(A)')
  await inspect(page, 'image-variables')
  await button(page, 'YAML').click()
  await expect(page.getByRole('region', { name: 'What you get' })).toContainText('TOKEN: (hidden)')
  await expectAccessible(page)
  expect(page.url()).not.toMatch(/first|words/)
  await button(page, 'Deploy').click()
  await page.getByRole('link', { name: 'Open application' }).click()
  const plain = ['A=two words', 'B=$(A) $$2a', 'C=x\ty\nz']
  expect(variables(namespace, 'catalog')).toEqual(expect.arrayContaining([...plain, 'TOKEN=first $(A)']))

  await page.getByRole('link', { name: 'Edit', exact: true }).click()
  await expect(field(page, 'TOKEN')).toHaveValue('')
  await inspect(page, 'edit-variables')
  await field(page, 'TOKEN').fill('second')
  await button(page, 'Review changes').click()
  await expect(dialog(page)).toContainText('TOKEN: (new value)')
  await expect(dialog(page)).not.toContainText(btoa('second'))
  await apply(page, 'catalog')
  expect(variables(namespace, 'catalog')).toEqual(expect.arrayContaining([...plain, 'TOKEN=second']))
})

const chart = `
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: b2xk, binary: /w==}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {meta.helm.sh/release-name: shop}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 0
      tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 9007199254740993}]
      containers:
      - name: web
        image: shop.example/storefront:1.8.2
        ports: [{containerPort: 8080}]
        env:
        - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: URL, value: "http://$(IP)"}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
      - {name: sidecar, image: busybox, command: [sleep, "999"]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: 0 0 1 1 *
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox, envFrom: [{secretRef: {name: db}}]}]}}}}
`

test('edits an application of another tool, and notices concurrent changes', async ({ page, namespace }) => {
  kubectl(['-n', namespace, 'apply', '-f-'], { input: chart })
  await page.goto(`/deploy/deployments.apps/${namespace}/web`)
  await expect(page.getByText('Helm manages this object in the release shop')).toBeVisible()
  await expect(field(page, 'URL')).toHaveValue('http://$(IP)')
  await field(page, 'Image').fill('shop.example/storefront:1.9.0')
  await field(page, 'Command').fill(`sh -c 'exec /shop'`)
  await field(page, 'URL').fill('https://$(IP)')
  await pasteVariables(page, 'PASSWORD=new\nKEY=é')
  await field(page, 'Memory limit').fill('64')
  await button(page, 'Review changes').click()
  await expect(field(page, 'Memory limit')).toBeFocused()
  await expectAccessible(page)
  await field(page, 'Memory limit').fill('64Mi')

  kubectl(['-n', namespace, 'set', 'env', 'deployment/web', '-c', 'web', 'THEIRS=1'])
  kubectl(['-n', namespace, 'set', 'image', 'deployment/web', 'web=shop.example/catalog:3.1.0'])
  await expect(page.getByText('This application has changed since you began editing')).toBeVisible()
  await button(page, 'Review changes').click()
  await expect(dialog(page)).toContainText('containers[web].image: now "shop.example/catalog:3.1.0"')
  await expect(dialog(page)).toContainText('is also used by the CronJob report')
  await expect(button(page, 'Apply')).toBeDisabled()
  await expectAccessible(page)
  await page.getByRole('checkbox', { name: 'Overwrite these fields' }).check()
  await apply(page, 'web')

  const url = expect.stringMatching(/^URL=https:\/\/\d/)
  expect(variables(namespace, 'web')).toEqual(expect.arrayContaining([url, 'PASSWORD=new', 'KEY=é', 'THEIRS=1']))
  expect(get(namespace, 'deployment/web').spec.template.spec).toMatchObject({
    containers: [
      {
        image: 'shop.example/storefront:1.9.0',
        command: ['sh', '-c', 'exec /shop'],
        resources: { limits: { memory: '64Mi' } },
      },
      { command: ['sleep', '999'] },
    ],
  })
  const seconds = '-ojsonpath={.spec.template.spec.tolerations[0].tolerationSeconds}'
  expect(kubectl(['-n', namespace, 'get', 'deployment/web', seconds])).toBe('9007199254740993')
  expect(get(namespace, 'secret/db').data).toEqual({ password: btoa('old'), binary: '/w==' })

  await page.goto(`/deploy/cronjobs.batch/${namespace}/report`)
  for (const name of ['binary', 'password']) await expect(field(page, name)).toHaveAttribute('placeholder', 'Unchanged')
  await field(page, 'Arguments').fill('echo "two words"')
  await button(page, 'Review changes').click()
  await apply(page, 'report')
  expect(get(namespace, 'cronjob/report').spec.jobTemplate.spec.template.spec.containers[0].args).toEqual([
    'echo',
    'two words',
  ])
})

test('adds, changes and removes a domain, and restarts no pod', async ({ page, request, namespace }) => {
  kubectl(['-n', namespace, 'create', 'deployment', 'web', '--image=shop.example/catalog:3.1.0', '--port=8080'])
  const setDomain = async (domain: string, diff: string, choice?: string) => {
    await page.goto(`/deploy/deployments.apps/${namespace}/web`)
    if (choice) await page.getByRole('combobox', { name: 'Domain to edit' }).selectOption({ label: choice })
    await field(page, 'Domain').fill(domain)
    await button(page, 'Review changes').click()
    await expect(dialog(page)).toContainText(diff)
    await apply(page, 'web')
  }
  const status = async (host: string) => {
    const address = get(namespace, 'ingress/web').status.loadBalancer.ingress?.[0].ip
    return address && (await request.get(`http://${address}/`, { headers: { host } }).catch(() => undefined))?.status()
  }
  await setDomain(`a.${namespace}.test`, 'Create Service web')
  await expect.poll(() => status(`a.${namespace}.test`)).toBe(200)
  await page.goto(`/deploy/deployments.apps/${namespace}/web`)
  await expect(page.getByText(`Point a.${namespace}.test at`)).toBeVisible()
  await inspect(page, 'edit-domain')
  await setDomain(`b.${namespace}.test`, 'Update Ingress web')
  await expect.poll(() => status(`b.${namespace}.test`)).toBe(200)
  await setDomain(`c.${namespace}.test`, 'Update Ingress web', 'Add another domain')
  await expect.poll(() => status(`c.${namespace}.test`)).toBe(200)
  await setDomain('', 'Update Ingress web', `c.${namespace}.test`)
  expect(get(namespace, 'ingress/web').spec.rules).toMatchObject([{ host: `b.${namespace}.test` }])
  await setDomain('', 'Delete Ingress web')
  expect(get(namespace, 'ingresses').items).toEqual([])
  expect(get(namespace, 'deployment/web').metadata.generation).toBe(1)
})
