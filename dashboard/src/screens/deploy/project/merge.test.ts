import { expect, test } from 'vitest'
import { composeForm } from './composeForm'
import { mergeForm, sameInput } from './mergeForm'
import { mergeText } from './mergeText'

const lines = (text: string) => [...text].join('\n')

test.each([
  ['abc', 'abc', 'aXc', 'aXc', false],
  ['abc', 'Xbc', 'aYc', 'XYc', false],
  ['abc', 'aXc', 'aXcd', 'aXcd', false],
  ['abcd', 'XYabcd', 'abd', 'XYabd', false],
  ['abab', 'abaX', 'Yabab', 'YabaX', false],
  ['abc', 'aXbc', 'Ybc', 'YXbc', false],
  ['abcd', 'aXcd', 'aYcZ', 'aXcZ', true],
  ['abc', 'abcX', 'abcY', 'abcX', true],
  ['abcd', 'ad', 'abXcd', 'ad', true],
  ['', 'X', 'Y', 'X', true],
])('merges the changes from %s to %s and to %s', (base, mine, theirs, merged, conflict) =>
  expect(mergeText(lines(base), lines(mine), lines(theirs))).toEqual({ merged: lines(merged), conflict }),
)

const base = {
  ...composeForm(),
  text: 'image: a:1\nuser: me',
  env: 'A=1\nB=1',
  variables: { KEY: 'old', GONE: 'old' },
  files: [{ path: 'a.conf', text: 'a' }],
}

test("keeps both users' edits", () => {
  const mine = { ...base, text: 'image: a:2\nuser: me', env: 'A=2\nB=1', files: [], pull: true }
  const added = { path: 'b.conf', text: 'b' }
  const theirs = { ...base, env: 'A=1\nB=2', variables: { KEY: 'new' }, files: [...base.files, added], node: 'n1' }
  expect(mergeForm(base, mine, theirs)).toEqual({
    merged: { ...mine, env: 'A=2\nB=2', variables: { KEY: 'new' }, files: [added], node: 'n1' },
    conflicts: [],
  })
})

test('names what both users have changed, without its value', () => {
  const mine = { ...base, env: 'A=mine\nB=1', variables: { ...base.variables, KEY: 'mine' }, files: [] }
  const files = [{ path: 'a.conf', text: 'theirs' }]
  const theirs = { ...base, env: 'A=theirs\nB=1', variables: { ...base.variables, KEY: 'theirs' }, files }
  expect(mergeForm(base, mine, theirs)).toEqual({
    merged: mine,
    conflicts: ['lines of the .env file', 'the variable KEY', 'the file a.conf'],
  })
})

test('options are not part of the input', () => {
  expect(sameInput(base, { ...base, pull: true, variables: { ...base.variables, EMPTY: '' } })).toBe(true)
  expect(sameInput(base, { ...base, env: '' })).toBe(false)
})
