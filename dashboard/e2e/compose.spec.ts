import type { Page } from '@playwright/test'
import { button, callMethod, canI, dialog, expect, forEachUser, kubectl, muster, test } from './fixtures'
import {
  choose,
  confirm,
  expectDone,
  expectProjectPage,
  field,
  inspect,
  link,
  paste,
  reviewAndDeploy,
  watchSecret,
} from './forms'
import { apply, gitSource } from './projects'

const tag = '@compose'
const methods = 'muster.project.v1.ProjectService'

test.describe.configure({ timeout: 240_000 })

const service = (name: string, extra = '') =>
  `  ${name}:\n    image: busybox\n    command: [sleep, "9999"]\n    restart: always\n    stop_grace_period: 1s\n${extra}`
const project = (...services: string[]) => `name: notes\nservices:\n${services.join('')}`
const withVolume = `${project(service('app', '    volumes: [data:/data]\n'))}volumes:\n  data:\n`
const manifest = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n'

const names = (namespace: string, resource: string) =>
  kubectl(['-n', namespace, 'get', resource, '-ojsonpath={.items[*].metadata.name}'])

const up = (namespace: string, input: string) =>
  muster(['compose', 'up', '-f', '-', '-n', namespace, '--docker-volumes=ignore'], { input })

async function drop(page: Page, files: Record<string, string>) {
  const dataTransfer = await page.evaluateHandle((files) => {
    const transfer = new DataTransfer()
    for (const [name, text] of Object.entries(files)) transfer.items.add(new File([text], name))
    return transfer
  }, files)
  await field(page, 'Compose file').dispatchEvent('drop', { dataTransfer })
}

test('takes a pasted text to the editor for its format', { tag }, async ({ page }) => {
  await page.goto('/create')
  await paste(page, 'YAML', withVolume)
  await expect(field(page, 'Compose file')).toContainText('data:/data')
  await expect(page).toHaveURL(/\/deploy\?mode=compose$/)
  await paste(page, 'Compose file', manifest)
  await expect(field(page, 'YAML')).toContainText('kind: ConfigMap')

  // A typed text moves at the review, and replaces another draft only after a confirmation.
  await page.goBack()
  await field(page, 'Compose file').fill('{apiVersion: v1, kind: Service}')
  await button(page, 'Review changes').click()
  await confirm(page, 'Replace and continue')
  await expect(field(page, 'YAML')).toContainText('kind: Service')
})

test('deploys dropped files, and updates the project from its stored input', { tag }, async ({ page, namespace }) => {
  const app = service('app', '    environment: [A=$A, B=$B]\n    volumes: [./app.conf:/app.conf:ro]\n')
  const inApp = () => kubectl(['-n', namespace, 'exec', 'deploy/app', '--', 'sh', '-c', 'echo $A $B $(cat /app.conf)'])
  const expectNoLeak = watchSecret(page, 'hunter')
  await page.goto(`/deploy?mode=compose&ns=${namespace}`)
  await expect(field(page, 'Compose file')).toBeVisible()
  await inspect(page, 'compose-empty')
  await drop(page, { 'app.conf': 'first', 'compose.yaml': project(app, service('old')), '.env': 'A=hunter1\r\n' })
  await field(page, 'B').fill('hunter2$#')
  await expect(field(page, 'A')).toHaveValue('hunter1')
  await expectNoLeak()
  await inspect(page, 'compose-full')
  await button(page, 'Review changes').click()
  await expect(dialog(page)).toContainText('deployment/app')
  await expect(dialog(page)).not.toContainText('hunter')
  expect(names(namespace, 'deployments,secrets')).toBe('')
  await confirm(page, 'Deploy')
  await expectProjectPage(page, 'notes')
  expect(inApp()).toBe('hunter1 hunter2$# first')

  await link(page, 'Update').click()
  await paste(page, 'Compose file', project(app.replace('9999', '8888')))
  const chooser = page.waitForEvent('filechooser')
  await button(page, 'Choose files').click()
  await (await chooser).setFiles({ name: 'app.conf', mimeType: 'text/plain', buffer: Buffer.from('second') })
  await expect(field(page, 'Content')).toHaveValue('second')
  await button(page, 'Review changes').click()
  await expect(dialog(page).locator('ins', { hasText: '8888' }).first()).toBeVisible()
  await inspect(page, 'compose-update')
  await confirm(page, 'Review the removal')
  await confirm(page, 'Deploy')
  await expectProjectPage(page, 'notes')
  await expect(() => expect(inApp()).toBe('hunter1 hunter2$# second')).toPass()
  expect(names(namespace, 'deployments')).toBe('app')
  await expectNoLeak()
})

test('reports mistakes and failures, and keeps the input', { tag }, async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/status of 4.*DeployCompose/)
  await page.goto(`/deploy?mode=compose&ns=${namespace}`)
  await paste(page, 'Compose file', project(service('app', '    prots: ["80:80"]\n')))
  await button(page, 'Review changes').click()
  await expect(page.locator('.notice.bad')).toContainText('prots')
  await inspect(page, 'compose-rejected')

  await paste(
    page,
    'Compose file',
    project(service('app').replace('sleep, "9999"', 'sh, -c, "echo no license; exit 3"').replace('always', '"no"')),
  )
  await reviewAndDeploy(page)
  await expect(page.locator('.failure')).toContainText('no license', { timeout: 90_000 })
  await inspect(page, 'compose-failed')
  await button(page, 'Back to the form').click()
  await expect(field(page, 'Compose file')).toContainText('exit 3')
})

test('warns before a new project replaces one with the same name', { tag }, async ({ page, namespace }) => {
  up(namespace, withVolume)
  await page.goto(`/deploy?mode=compose&ns=${namespace}`)
  await paste(page, 'Compose file', project(service('other')))
  await button(page, 'Review changes').click()
  await expect(page.getByRole('alertdialog')).toContainText('notes already exists')
})

forEachUser(
  (user) => {
    test('deploys, stops, starts, restarts and deletes a project', { tag }, async ({ page, namespace }) => {
      expect(canI(user, ['patch', 'deployments', '-n', namespace])).toBe(true)
      const containers = () => kubectl(['-n', namespace, 'get', 'pods', '-ojsonpath={..containerID}'])
      await page.goto(`/deploy?mode=compose&ns=${namespace}`)
      await paste(page, 'Compose file', withVolume)
      await reviewAndDeploy(page)
      await expectProjectPage(page, 'notes')

      await button(page, 'Stop').click()
      await confirm(page, 'Stop')
      await expectDone(page, 'Stopped notes')
      expect(containers()).toBe('')
      await button(page, 'Start').click()
      await expect(page.getByText('Started notes.')).toBeVisible()
      const before = containers()
      expect(before).not.toBe('')
      await button(page, 'Restart').click()
      await confirm(page, 'Restart')
      await expectDone(page, 'Restarted notes')
      expect(containers()).not.toBe(before)

      await choose(page, 'Delete')
      await expect(dialog(page).getByRole('listitem').filter({ hasText: 'Volume data' })).toContainText('Kept')
      await confirm(page, 'Delete')
      await expectDone(page, 'Deleted notes')
      expect(names(namespace, 'deployments,pvc')).toBe('data')
    })

    test('deploys to no other namespace', { tag }, async ({ page, namespace }) => {
      expect(canI(user, ['patch', 'deployments', '-n', 'default'])).toBe(false)
      await page.goto(`/deploy?mode=compose&ns=${namespace}`)
      await paste(page, 'Compose file', withVolume)
      await page.getByRole('textbox', { name: 'Namespace' }).fill('default')
      await expect(button(page, 'Review changes')).toBeDisabled()
      const response = await callMethod(page, `${methods}/DeployCompose`, {
        namespace: 'default',
        input: { file: withVolume },
      })
      expect(await response.text()).toMatch(/"code":\s*403/)
      expect(names('default', 'deployments,pvc')).toBe('')
    })
  },
  ['editor'],
)

forEachUser(
  (user) => {
    test('changes nothing, and reads no variables', { tag }, async ({ page, namespace }) => {
      expect(canI(user, ['patch', 'deployments', '-n', namespace])).toBe(false)
      expect(canI(user, ['get', 'secrets', '-n', namespace])).toBe(false)
      up(namespace, withVolume)
      const before = names(namespace, 'pods,pvc')
      await page.goto(`/projects/compose/${namespace}/notes`)
      for (const name of ['Stop', 'Restart', 'Update']) await expect(button(page, name)).toBeDisabled()
      await button(page, 'More actions').first().click()
      await expect(page.getByRole('menuitem', { name: 'Delete' })).toBeDisabled()

      const target = { kind: 'KIND_COMPOSE', namespace, name: 'notes' }
      const calls = [
        ['GetInput', target],
        ['DeployCompose', { namespace, input: { file: withVolume } }],
        ...['START', 'STOP', 'RESTART', 'DELETE'].map(
          (verb) => ['Act', { ...target, action: `ACTION_${verb}` }] as const,
        ),
      ] as const
      for (const [method, body] of calls) {
        const response = await callMethod(page, `${methods}/${method}`, body)
        expect(await response.text(), JSON.stringify(body)).toMatch(/"code":\s*403/)
      }
      expect(names(namespace, 'pods,pvc')).toBe(before)
    })
  },
  ['viewer'],
)

const withKey = (key: string, seconds = '9999') =>
  project(service('app', `    environment: [KEY=${key}]\n`).replace('9999', seconds))

async function deployNew(page: Page, namespace: string, text: string) {
  await page.goto(`/deploy?mode=compose&ns=${namespace}`)
  await paste(page, 'Compose file', text)
  await reviewAndDeploy(page)
  await expectProjectPage(page, 'notes')
}

async function updateElsewhere(page: Page, namespace: string, file: string) {
  const response = await callMethod(page, `${methods}/DeployCompose`, { namespace, input: { file } })
  expect(await response.text()).toMatch(/"deployed":\s*true/)
}

test('rejects a stale form, and keeps its edits', { tag }, async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/status of 409.*DeployCompose/)
  await deployNew(page, namespace, withKey('old'))
  await link(page, 'Update').click()
  await paste(page, 'Compose file', withKey('old', '8888'))
  await button(page, 'Review changes').click()
  await expect(dialog(page)).toContainText('This updates notes')
  await updateElsewhere(page, namespace, withKey('rotated'))
  await confirm(page, 'Deploy')
  await expect(page.getByText('Nothing was changed, because')).toBeVisible()
  await expect(page.getByRole('list', { name: 'Newer revisions' })).toContainText('app: variables KEY')
  await inspect(page, 'compose-stale')

  await button(page, 'Load the current input').click()
  await expect(field(page, 'Compose file')).toContainText(/8888.*KEY=rotated/s)
  await reviewAndDeploy(page)
  await expectProjectPage(page, 'notes')
})

test('leads from Undo to the rollback of the project', { tag }, async ({ page, namespace }) => {
  await deployNew(page, namespace, withKey('old'))
  await updateElsewhere(page, namespace, withKey('new', '8888'))
  await link(page, 'app').first().click()
  await expectProjectPage(page, 'app')
  await choose(page, 'Undo the latest change')
  await expect(dialog(page)).toContainText('roll back the application')
  await inspect(page, 'compose-undo')
  await confirm(page, 'Choose a revision')
  await expect(page.getByRole('table', { name: 'Revisions' })).toContainText('app: command; variables KEY')
  await button(page, 'Roll back to revision 1').click()
  await expect(dialog(page).getByRole('list', { name: 'Changes' })).toContainText('app: command; variables KEY')
  await inspect(page, 'compose-rollback')
  await confirm(page, 'Roll back')
  await expectDone(page, 'Rolled back notes')
  await expect(page.getByRole('table', { name: 'Revisions' }).getByRole('row').nth(1)).toContainText(
    /Succeeded.*rollback to 1/,
  )
  await inspect(page, 'compose-revisions')
  await link(page, 'Update').click()
  await expect(field(page, 'Compose file')).toContainText(/9999.*KEY=old/s)
  await expect(page.locator('.notice.warn')).toBeHidden()
})

test("leads from a service's Edit to the project's input", { tag }, async ({ page, namespace, expectedErrors }) => {
  expectedErrors.push(/status of 404/)
  const edit = () => page.goto(`/deploy/deployments.apps/${namespace}/app`)
  up(namespace, withKey('old'))
  await edit()
  await expect(page.getByText('muster compose up')).toBeVisible()
  await inspect(page, 'compose-edit-cli')
  await link(page, 'Edit the object anyway').click()
  await expect(page.getByText('A change here is drift')).toBeVisible()

  await updateElsewhere(page, namespace, withKey('new'))
  await edit()
  await expect(field(page, 'Compose file')).toContainText('KEY=new')
  await inspect(page, 'compose-edit-input')

  apply(gitSource(namespace, 'site', 'notes', { suspended: true }))
  await edit()
  await expect(page.getByText('git.example.com/team/site.git')).toBeVisible()
  await inspect(page, 'compose-edit-git')
  await link(page, 'Open the Git source').click()
  await page.getByRole('tab', { name: 'Revisions' }).click()
  await expect(page.getByRole('table', { name: 'Revisions' })).toContainText(/Dashboard.*CLI/)
})
