import { expect, test } from 'vitest'
import { formatJson, parseJson } from './json'

test('only integers that a number cannot hold become bigints', () => {
  expect(parseJson('[9007199254740991, 9007199254740993,-9223372036854775808, 0.1234567890123456,1e21]')).toEqual([
    9007199254740991,
    9007199254740993n,
    -9223372036854775808n,
    0.1234567890123456,
    1e21,
  ])
  expect(() => parseJson('{9007199254740993: 1}')).toThrow()
})

test.each([
  '9223372036854775807',
  '{"a":[{"b":9007199254740993}],"__proto__":{"c":100000000000000000000}}',
  String.raw`{"text":"\\\":9007199254740993,","9007199254740993":"9007199254740993","n":9007199254740993}`,
  `{"long":"${'\\n'.repeat(500_000)}","n":9007199254740993}`,
])('writes text %# back unchanged', (text) => expect(formatJson(parseJson(text))).toBe(text))
