import { expect, test } from 'vitest'
import { parseSelector } from './selector'

test('reads a name and labels', () => {
  expect(parseSelector(' ')).toEqual({ alert: '', labels: {} })
  expect(parseSelector('node=worker1')).toEqual({ alert: '', labels: { node: 'worker1' } })
  expect(parseSelector('CrashLoop kind=Pod, a="b c"')).toEqual({
    alert: 'CrashLoop',
    labels: { kind: 'Pod', a: 'b c' },
  })
})

test.each(['Crash Loop', 'a=', 'a=~b', 'a!=b', 'a=b a=c', '"', ','])('rejects %s', (text) => {
  expect(() => parseSelector(text)).toThrow()
})
