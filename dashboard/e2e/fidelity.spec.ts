// Data passes through the browser unchanged.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { button, dialog, expect, kubectl, test } from './fixtures'

const run = (namespace: string, script: string) => {
  const overrides = '--overrides={"spec":{"terminationGracePeriodSeconds":0}}'
  kubectl(['run', 'app', '-n', namespace, '--image=busybox', '--restart=Never', overrides, '--', 'sh', '-c', script])
}

test('logs keep their digits, and a download keeps every byte', { tag: '@short' }, async ({ page, namespace }) => {
  const json = '{"msg":"paid","id":9007199254740993,"price":1.10,"id":{"2":1e400,"1":0}}'
  run(namespace, String.raw`printf '\033[1mM\374ller\n'; echo '${json}'`)
  await page.goto(`/logs?ns=${namespace}&pod=app`)
  await expect(page.getByRole('log')).toContainText('id=9007199254740993 price=1.10 id={"2":1e400,"1":0}')
  const download = page.waitForEvent('download')
  await button(page, 'Download').click()
  expect(readFileSync(await (await download).path(), 'latin1')).toContain(' \x1b[1mM\xfcller\n')
})

test('the editor keeps the fields that the user has not touched', { tag: '@short' }, async ({ page, namespace }) => {
  // A ControllerRevision holds any JSON, and has a 64-bit field.
  const data = String.raw`{"crlf":"a\r\nb","id":-9223372036854775807,"octal":"0644","on":"yes","ratio":1e-7}`
  const input = `{"apiVersion":"apps/v1","kind":"ControllerRevision","revision":9007199254740993,"data":${data},
    "metadata":{"name":"exact","labels":{"color":"red"}}}`
  kubectl(['create', '-n', namespace, '-f-'], { input })
  const stored = () => kubectl(['get', '--raw', `/apis/apps/v1/namespaces/${namespace}/controllerrevisions/exact`])
  await page.goto(`/edit/controllerrevisions.apps/${namespace}/exact`)
  const editor = page.getByRole('textbox', { name: 'YAML' })
  await expect(editor).toContainText('id: -9223372036854775807')
  await editor.getByText('9007199254740993').click()
  await page.keyboard.press('End')
  await page.keyboard.press('Backspace')
  await page.keyboard.insertText('5')
  await button(page, 'Review changes').click()
  await expect(dialog(page).getByRole('insertion')).toHaveText(/revision: 9007199254740995/)
  await button(page, 'Apply').click()
  await expect(page.getByText('Applied.', { exact: true })).toBeVisible()
  expect(stored()).toContain(`"data":${data},"revision":9007199254740995`)
})

test('a long paste reaches the shell', { tag: '@short' }, async ({ page, namespace }) => {
  run(namespace, 'sleep 999')
  await page.goto(`/pods/${namespace}/app`)
  await button(page, 'Terminal').click()
  const dock = page.getByRole('region', { name: 'Dock' })
  await expect(dock.getByRole('status')).toContainText('Connected')
  const input = dock.getByRole('textbox', { name: 'Terminal input' })
  await input.focus()
  await page.keyboard.type('stty -echo; echo go-$((1+1)); md5sum\n')
  await expect(dock).toContainText('go-2')
  const text = Array.from({ length: 4000 }, (_, i) => `${i} ${'é€😊'.repeat(10)}\n`).join('')
  await input.evaluate((element, text) => {
    const clipboardData = new DataTransfer()
    clipboardData.setData('text/plain', text)
    element.dispatchEvent(new ClipboardEvent('paste', { clipboardData }))
  }, text)
  await page.keyboard.press('Control+d')
  await expect(dock).toContainText(createHash('md5').update(text).digest('hex'))
})
