import { expect, test } from 'vitest'
import { allTexts } from '../../lib/testing'
import { formatWords, parseWords, toWords } from './command'
import { formatDotenv, parseDotenv } from './dotenv'
import { literal, shown } from './literal'

test.each([
  ['A="two words"', 'two words'],
  ["A='$2a$12$x\\n' # bcrypt", '$2a$12$x\\n'],
  [String.raw`A="array:'self',\"x\"\n\t\$\\\d"`, 'array:\'self\',"x"\n\t$\\\\d'],
  [String.raw`A='it\'s'`, "it's"],
  [String.raw`A='C:\dir\'`, 'C:\\dir\\'],
  ['\ufeff# note\r\n\r\n  export A = b c  # why\r\n', 'b c'],
  ['A="-----BEGIN\r\n# x\r\nB=1\r\n-----END"\r\n', '-----BEGIN\n# x\nB=1\n-----END'],
  ['A=#fff', '#fff'],
  ['A=https://x/?a=b#c', 'https://x/?a=b#c'],
  ['A= # none', ''],
  ['A=""', ''],
  ['A={"a": "b"}', '{"a": "b"}'],
  ['A=1\nA=$(B) $B', '$(B) $B'],
])('reads %j', (text, value) => expect(parseDotenv(text)).toEqual({ variables: new Map([['A', value]]) }))

test.each(['secret', '1A=secret', 'A="secret', 'A="secret" more', "A='secret\nB=1", 'A=secret\0'])(
  'rejects %j with its line, and without its text',
  (text) => expect(parseDotenv(`X="1\n2"\n${text}`).error).toMatch(/^Line 3: (?!.*secret)/),
)

test('every value and every word reads back as it was written', () => {
  for (const text of allTexts([' ', '\n', '\r', '#', '"', "'", '\\', 'n', '$', '(A)'], 3)) {
    const variables = new Map(['A', 'export', 'B'].map((name) => [name, text]))
    expect(parseDotenv(formatDotenv(variables))).toEqual({ variables })
    expect(shown(literal(text))).toBe(text)
    expect(toWords(`${formatWords([text, text])} new`, [text, text])).toEqual([text, text, 'new'])
  }
})

test('splits a command as a shell does, and passes dollar signs on', () => {
  expect(toWords(`sh -c 'echo $$ $(id) && x' a\\ b \\\n "c\\"d"e ''`)).toEqual([
    ...['sh', '-c', 'echo $$$$ $$(id) && x'],
    ...['a b', 'c"de', ''],
  ])
  expect(toWords('--host=$(IP):81 $(OTHER)', ['--host=$(IP):80'])).toEqual(['--host=$(IP):81', '$$(OTHER)'])
})

test('escapes only the dollar signs that Kubernetes would change', () => {
  expect(literal('$HOME $2a$12 $$x $(A) $€')).toBe('$HOME $2a$12 $$$$x $$(A) $$€')
  expect(literal('$$(A)', ['$(A)'])).toBe('$$$(A)')
})

test.each(['a && b', 'a; b', 'a | b', 'a >log', 'a "b', 'a\\'])('rejects the command %s', (text) => {
  expect(parseWords(text).error).toBeDefined()
})
