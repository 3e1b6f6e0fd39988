import { expect, test } from 'vitest'
import {
  decodeBase64,
  formatBytes,
  formatCores,
  formatDuration,
  formatPercent,
  formatPeriod,
  parseQuantity,
} from './format'

test.each([
  ['250m', 0.25],
  ['2', 2],
  ['1e3', 1000],
  ['1k', 1000],
  ['1E', 1e18],
  ['1.5Gi', 1.5 * 2 ** 30],
  ['1 GB', Number.NaN],
  [undefined, Number.NaN],
])('parseQuantity(%s)', (quantity, value) => expect(parseQuantity(quantity)).toBe(value))

test('values use their largest unit', () => {
  expect([0, 1023, 1536, 2 ** 30].map(formatBytes)).toEqual(['0 B', '1,023 B', '1.5 KiB', '1 GiB'])
  expect([0, 0.25, 1, 2.5].map(formatCores)).toEqual(['0', '250m', '1 core', '2.5 cores'])
  expect([0, 90, 5400, 90000].map(formatPeriod)).toEqual(['0s', '1m30s', '1h30m', '1d1h'])
  expect([-3, 0.02, 59, 3600, 3 * 86400].map(formatDuration)).toEqual(['0s', '20ms', '59s', '1h', '3d'])
  expect([0, 0.001, 0.5].map(formatPercent)).toEqual(['0%', '<1%', '50%'])
})

test('decodeBase64 decodes UTF-8', () => expect(decodeBase64('w6nigqw=')).toBe('é€'))
