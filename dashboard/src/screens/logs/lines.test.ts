import { expect, test } from 'vitest'
import { fieldsOf, levelOf, maxLines, merge, patternOf, printable, resumeAfter, toLine } from './lines'

const line = (seconds: string, node = 'a', text = 'x') =>
  toLine({
    time: `2026-01-01T00:00:${seconds}Z`,
    node,
    text: btoa(text),
    pod: 'p',
    podUid: 'u',
    container: 'c',
    restart: 0,
    stderr: false,
  })

test('escapes are removed, and markup stays', () => {
  expect(printable('\x1b[31m<b>red</b>\x1b[0m\x1b]0;title\x07\t\u202eend\r')).toBe('<b>red</b>\tend')
  expect(fieldsOf('{"msg":"\\u001b[1mhi","n":{"a":1}}')).toEqual([
    ['msg', 'hi'],
    ['n', '{"a":1}'],
  ])
  expect(fieldsOf('{not JSON')).toBeUndefined()
})

test('the fields of a JSON line keep their digits, their order and their duplicates', () => {
  expect(fieldsOf('{"id": 9007199254740993,"2":1.10,"1":[1e400, {"b":"},","0":-0}],"id":"a\\"b","e":{}}')).toEqual([
    ['id', '9007199254740993'],
    ['2', '1.10'],
    ['1', '[1e400, {"b":"},","0":-0}]'],
    ['id', 'a"b'],
    ['e', '{}'],
  ])
  expect(fieldsOf('{}')).toEqual([])
})

test.each([
  ['{"level":"info","msg":"ERROR is a word"}', 'info'],
  ['{"level":50}', 'error'],
  ['time=1 level=warning msg=slow', 'warn'],
  ['E0102 15:04:05 failed', 'error'],
  ['2026/01/01 [emerg] bind failed', 'error'],
  ['panic: nil map', 'error'],
  ['GET /error 200', ''],
])('the level of %s', (text, level) => {
  expect(levelOf(text)).toBe(level)
  if (level === 'error' || level === 'warn') expect(text).toMatch(new RegExp(patternOf('', level).slice(4), 'i'))
})

test('a search is literal unless it is between slashes', () => {
  expect(patternOf('a.b[', '')).toBe('(?i)a\\.b\\[')
  expect(patternOf('/5\\d\\d/', 'error')).toBe('5\\d\\d')
  expect(patternOf('', '')).toBe('')
  expect('{"path":"/cart"}').toMatch(new RegExp(patternOf('path=/cart', '').slice(4)))
})

test('merge orders times of any precision, and is bounded', () => {
  const [a, b, c] = [line('01'), line('01.000000001'), line('01.500')]
  expect(merge([c], [b, a], 'newest')).toEqual([a, b, c])
  const full = Array.from({ length: maxLines }, () => b)
  expect(merge([a], full, 'newest')).not.toContain(a)
  expect(merge([c], full, 'oldest')).not.toContain(c)
  expect(merge([], Array(1000).fill({ ...a, text: 'x'.repeat(65536) }), 'newest')).toHaveLength(128)
})

test('a resumed search has the late lines of a slow node, and no duplicates', () => {
  const { since, isNew } = resumeAfter([line('01'), line('20', 'slow'), line('50')])
  expect(since).toBe('2026-01-01T00:00:10.000Z')
  const again = [line('20', 'slow'), line('21', 'slow'), line('22', 'new'), line('50'), line('50.000000001')]
  expect(again.map(isNew)).toEqual([false, true, true, false, true])
  expect(resumeAfter([]).since).toBeUndefined()
})
