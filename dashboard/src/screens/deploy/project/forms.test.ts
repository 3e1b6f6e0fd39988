import { expect, test } from 'vitest'
import { formatOf } from '../../edit/manifests'
import { composeForm, composeRequest, placeFiles } from './composeForm'
import { gitForm, gitRequest, nameFromUrl, usesSsh } from './gitForm'

const project = 'services:\n  web: {image: nginx}\n'

test.each([
  [project, 'compose'],
  ['{"services": {}}', 'compose'],
  ['---\ninclude: [other.yaml]', 'compose'],
  ['services:\n  web:\n    ports: !reset []\n   broken', 'compose'],
  ['apiVersion: example.com/v1\nkind: Mesh\nservices: []', 'manifests'],
  ['kind: ConfigMap\ndata:\n  file: |\n    services: {}', 'manifests'],
  [`${project}---\nkind: Pod`, undefined],
  ['services', undefined],
  ['- services', undefined],
  ['', undefined],
])('recognizes the format of %j', (text, format) => expect(formatOf(text)).toBe(format))

test('assigns files to fields', () => {
  const others = [
    { path: 'compose.override.yaml', text: 'services: {}' },
    { path: 'kong.yml', text: 'services: []' },
  ]
  const chosen = [...others, { path: '.env', text: 'A=1' }, { path: 'docker-compose.yml', text: project }]
  expect(placeFiles(composeForm(), chosen)).toEqual({ text: project, env: 'A=1', files: others })
  expect(placeFiles({ ...composeForm(), text: project }, others)).toEqual({ text: project, env: '', files: others })
  expect(placeFiles(composeForm(), [{ path: 'stack.yml', text: project }]).text).toBe(project)
})

test('a file keeps its directory when it is chosen again', () => {
  const form = { ...composeForm(), files: [{ path: 'etc/app.conf', text: 'old' }] }
  expect(placeFiles(form, [{ path: 'app.conf', text: 'new' }]).files).toEqual([{ path: 'etc/app.conf', text: 'new' }])
})

test('an empty variable field overrides nothing', () => {
  const form = { ...composeForm(), variables: { A: '', B: ' b ' } }
  expect(composeRequest(form, composeForm()).input.variables).toEqual({ B: ' b ' })
})

test('a domain that has left the field is removed', () => {
  const initial = { ...composeForm(), domains: 'a=a.test\nb=b.test' }
  expect(composeRequest({ ...initial, domains: 'a=a.test' }, initial).input.flags?.domains).toEqual([
    'none',
    'a=a.test',
  ])
  expect(composeRequest(composeForm(), composeForm()).input.flags?.domains).toEqual([])
})

test.each([
  ['https://example.com/team/My_Shop.git/', 'my-shop', false],
  ['https://user:secret@example.com', '', false],
  ['https://example.com/shop?token=a/b', 'shop', false],
  ['git@example.com:shop.git', 'shop', true],
  ['git@example.com:/srv/shop', 'shop', true],
  ['ssh://git@example.com:2222/team/shop.git', 'shop', true],
])('reads the URL %s', (url, name, ssh) => expect([nameFromUrl(url), usesSsh(url)]).toEqual([name, ssh]))

test('sends only the credentials that change', () => {
  const form = { ...gitForm(), url: 'https://example.com/shop' }
  expect(gitRequest(form).credentials).toEqual({})
  expect(gitRequest({ ...form, token: ' t ', sshKey: 'hidden', forgetEnv: true }).credentials).toEqual({
    token: 't',
    env: '',
  })
})
