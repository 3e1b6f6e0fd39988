import { expect, test } from 'vitest'
import { formatValue } from '../../lib/units'
import { splitAt } from './mistake'
import { commonLabels, nameOf, rank } from './series'

test('a series is named by the labels that distinguish it', () => {
  const first = { __name__: 'up', namespace: 'shop', pod: 'a' }
  expect(nameOf(first, commonLabels([first, { ...first, pod: 'b' }]))).toBe('pod="a"')
  expect(nameOf(first, commonLabels([first]))).toBe('up, namespace="shop", pod="a"')
})

test('the largest magnitudes come first, and series without values last', () => {
  const ranked = rank([[null], [0], [10, 2, null], [-20]].map((values) => ({ labels: {}, values })))
  expect(ranked.map(({ last }) => last)).toEqual([-20, 2, 0, undefined])
  expect(ranked[1]).toMatchObject({ min: 2, max: 10 })
})

test('a mistake is located in code points, also at the end', () => {
  expect(splitAt('1 +\n"😀" nope(1)', { line: 2, column: 5, message: '' })).toEqual(['"😀" ', 'nope', '(1)'])
  expect(splitAt('sum(', { line: 1, column: 5, message: '' })).toEqual(['sum(', ' ', ''])
})

test('negative and large values fit an axis', () => {
  expect(formatValue(-0.25, 'seconds')).toBe('-250ms')
  expect(formatValue(12_345_678, 'number')).toBe('12.35M')
})
