import { expect, test } from 'vitest'
import { allTexts } from '../../lib/testing'
import { toYaml } from '../../objects/yaml'
import { parseDocuments, prepare, readObjects } from './manifests'
import { merge } from './merge'
import { editableText, editCommand, ownerWarning, readEdit, replacement, toggleValues } from './objects'
import { locate, Schemas, validate } from './schema'

const head = 'apiVersion: v1\nkind: Pod\nmetadata: {name: a}\n'

test.each([
  ['yes', true],
  ['Off', false],
  ['0644', 420],
  ['0o644', 420],
  ['-0x1F', -31],
  ['1_000', 1000],
  ['089', 89],
  ['1e3', 1000],
  ['1e+21', 1e21],
  ['9007199254740993', 9007199254740993n],
  ['-0x8000000000000000', -(2n ** 63n)],
  ['100000000000000000000', 10n ** 20n],
  ['1.10', 1.1],
  ['~', null],
  ['1.2.3', '1.2.3'],
  ['22:22', '22:22'],
  ['2026-01-02', '2026-01-02'],
  ['e1', 'e1'],
  ['.', '.'],
  ['!!str 12', '12'],
])('reads %s as kubectl does, and writes it back as a string', (text, value) => {
  expect(readObjects(`${head}v: ${text}`)[0]).toHaveProperty('v', value)
  expect(readObjects(head + toYaml({ v: text }))[0]).toHaveProperty('v', text)
})

test.each([
  'a\r\nb\r\n',
  ' a\n\tb \n\n\n',
  '\n',
  ' \n',
  '\ta\nb',
  '---\n...\n',
  '"%"',
  '<<',
  '=',
  'é😊\u2028',
  '\ufeffa',
  '',
])('writes %j back unchanged, as a key and as a value', (text) =>
  expect(readObjects(head + toYaml({ data: { [text]: text } }))[0]).toHaveProperty('data', { [text]: text }),
)

test('writes all short texts of white space and indicators back unchanged', () => {
  const texts = allTexts([' ', '\t', '\n', '\r', '#', 'a', ': ', '---'], 3)
  const data = texts.map((text) => ({ [text]: text }))
  expect(readObjects(head + toYaml({ data }))[0]).toHaveProperty('data', data)
})

test('escapes the characters that kubectl would reject or read as line breaks', () => {
  expect(toYaml('a\x7f\x85\u2028\nb')).toBe('"a\\u007f\\u0085\\u2028\\nb"\n')
})

test('an edit keeps all other fields', () => {
  const spec = { id: 2n ** 63n - 1n, ratio: 1e-7, huge: 1e300, 10: null, on: 'off', empty: [{}], color: 'red' }
  const stored = { apiVersion: 'example.com/v1', kind: 'AllowList', metadata: { name: 'a' }, items: [1], spec }
  const edited = readEdit(editableText(stored).replace('red', 'blue'), stored)
  expect(edited).toEqual({ ...stored, spec: { ...spec, color: 'blue' } })
})

test('rejects the placeholder of a hidden value under stringData', () => {
  const secret = 'apiVersion: v1\nkind: Secret\nmetadata: {name: a}\n'
  expect(() => readObjects(`${secret}stringData: {a: new, b: (hidden)}`)).toThrow('would overwrite a value')
  expect(readObjects(`${secret}stringData: {a: new}\ndata: {b: (hidden)}`)).toHaveLength(1)
})

test('reads documents, Lists and merge keys, and puts dependencies first', () => {
  const list = '{"kind":"List","items":[{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n","uid":"1"}}]}'
  expect(prepare(readObjects(`---\n# empty\n---\n${head}a: &x {k: 1}\nb: {<<: *x}\n---\n${list}\n---\n`))).toEqual([
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'n' } },
    { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a' }, a: { k: 1 }, b: { k: 1 } },
  ])
})

test.each([
  'kind: Pod',
  'v: 9223372036854775809',
  'v: 12e345',
  'v: .inf',
  'v: {1: a, "1": b}',
  'v: *missing',
  'v: !Ref x',
])('rejects %s with its line', (line) => {
  expect(() => readObjects(head + line)).toThrow(/^Line 4: /)
})

test('locates the cursor in incomplete text', () => {
  const text = 'kind: Old\n---\nkind: Pod\nspec:\n  containers:\n  - name: a\n    ports:\n      - name: b\n\n'
  const at = (line: string) => locate(`${text}${line}\napiVersion: v1`, text.length + line.length)
  expect(at('    im')).toMatchObject({ apiVersion: 'v1', kind: 'Pod', path: ['spec', 'containers', '[]'], word: 'im' })
  expect(at('  - ')?.path).toEqual(['spec', 'containers', '[]'])
  expect(at('  ')?.path).toEqual(['spec'])
  expect(at('        protocol: T')?.path).toEqual(['spec', 'containers', '[]', 'ports', '[]', 'protocol'])
})

test('finds fields and values that do not match the schema', () => {
  const schemas = new Schemas({
    Item: { type: 'object', required: ['name'], properties: { name: { type: 'string' }, mode: { enum: ['A'] } } },
  })
  const root = { properties: { items: { type: 'array', items: { allOf: [{ $ref: '#/components/schemas/Item' }] } } } }
  const found = parseDocuments('itmes: 1\nitems:\n- name: on\n- mode: B').flatMap((d) => validate(d, schemas, root))
  expect(found.map(({ message }) => message)).toEqual([
    'Unknown field "itmes". Did you mean "items"?',
    'Expected a string. Put the value in quotes.',
    'Expected one of: A.',
    'A new object also needs name.',
  ])
})

test('merges changes to different fields, and reports changes to the same field', () => {
  const base: object = { replicas: 1, gone: 1, list: [{ name: 'a', image: '1' }] }
  const mine = { replicas: 2, list: [{ name: 'a', image: '2' }] }
  const theirs = { replicas: 3, gone: 1, added: 1, list: [{ name: 'b' }, { name: 'a', image: '1', tty: true }] }
  expect(merge(base, mine, theirs)).toEqual({
    merged: { replicas: 2, added: 1, list: [{ name: 'b' }, { name: 'a', image: '2', tty: true }] },
    conflicts: [{ path: 'replicas', mine: 2, theirs: 3 }],
  })
})

test("a merge keeps the place of each side's new items", () => {
  const list = (names: string) => [...names].map((name) => ({ name }))
  expect(merge(list('ab'), list('abm'), list('tab')).merged).toEqual(list('tabm'))
  expect(merge(list('abc'), list('ab'), list('batc')).merged).toEqual(list('bat'))
  expect(merge(list('ab'), list('mba'), list('atb')).merged).toEqual(list('mbat'))
})

test('a replacement keeps what the editor does not show', () => {
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': '{}' }
  const stored = { metadata: { resourceVersion: '7', labels: { a: 'b' }, annotations }, status: { ok: true } }
  expect(replacement({ metadata: {} }, stored)).toEqual({ ...stored, metadata: { resourceVersion: '7', annotations } })
})

test('showing and hiding the values of a Secret keeps the edits', () => {
  const [text, stored] = ['data:\n  a: (hidden) # note\n  b: bmV3\n', { data: { a: 'b2xk', b: 'b2xk' } }]
  const shown = toggleValues(text, stored, true)
  expect(shown).toBe('data:\n  a: b2xk # note\n  b: bmV3\n')
  expect(toggleValues(shown, stored, false)).toBe(text)
})

test('the command is quoted, and omits the values of a Secret', () => {
  const command = (kind: string) => {
    const object = (value: string) => ({ apiVersion: 'v1', kind, data: { 'a/b': value } })
    return editCommand({ resource: 'r', namespace: 'n', name: 'x' }, object(''), object("it's"))
  }
  expect(command('ConfigMap')).toBe(
    `kubectl patch r x -n n --type json -p '[{"op":"replace","path":"/data/a~1b","value":"it'\\''s"}]'`,
  )
  expect(command('Secret')).toBe('kubectl edit r x -n n')
})

test('Flux takes precedence over the Helm release that it manages', () => {
  const annotations = { 'meta.helm.sh/release-name': 'shop' }
  expect(ownerWarning({})).toBeUndefined()
  expect(ownerWarning({ metadata: { annotations } })).toMatch(/^Helm .* shop/)
  expect(ownerWarning({ metadata: { annotations, labels: { 'helm.toolkit.fluxcd.io/name': 'x' } } })).toMatch(/^Flux/)
})
