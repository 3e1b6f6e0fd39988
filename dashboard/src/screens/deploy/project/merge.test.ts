import { expect, test } from 'vitest'
import { readLines } from '../dotenv'
import { composeForm } from './composeForm'
import { readDomains } from './domains'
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

const env = (text: string) => readLines(text, 'compose')

const base = {
  ...composeForm(),
  text: 'image: a:1\nuser: me',
  variables: env('A=1\nB=1\nGONE=1'),
  domains: readDomains(['web=a.test']),
  files: [{ path: 'a.conf', text: 'a' }],
}

test("keeps both users' edits", () => {
  const mine = {
    ...base,
    text: 'image: a:2\nuser: me',
    variables: env('A=2\nB=1\nGONE=1\nMINE=1'),
    domains: [],
    files: [],
    pull: true,
  }
  const added = { path: 'b.conf', text: 'b' }
  const theirs = {
    ...base,
    variables: env('A=1\nB=2\n# Why\nTHEIRS=1'),
    domains: readDomains(['web=a.test', 'web:81=b.test']),
    files: [...base.files, added],
    node: 'n1',
  }
  const variables = env('A=2\nB=2\nMINE=1\n# Why\nTHEIRS=1')
  expect(mergeForm(base, mine, theirs)).toEqual({
    merged: { ...mine, variables, domains: theirs.domains.slice(1), files: [added], node: 'n1' },
    conflicts: [],
  })
})

test('names what both users have changed, without its value', () => {
  const mine = { ...base, variables: env('A=mine'), domains: readDomains(['mine=a.test']), files: [] }
  const files = [{ path: 'a.conf', text: 'theirs' }]
  const theirs = { ...base, variables: env('A=theirs\nB=1'), domains: readDomains(['theirs=a.test']), files }
  expect(mergeForm(base, mine, theirs)).toEqual({
    merged: mine,
    conflicts: ['the variable A', 'the file a.conf', 'the domain a.test'],
  })
})

test('options and unfilled rows are not part of the input', () => {
  const variables = [...base.variables, { name: 'MISSING', value: '', suggested: true }, { name: '', value: '' }]
  expect(sameInput(base, { ...base, pull: true, variables })).toBe(true)
  expect(sameInput(base, { ...base, variables: [] })).toBe(false)
})
