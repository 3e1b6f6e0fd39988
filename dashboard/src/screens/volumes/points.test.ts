import { expect, test } from 'vitest'
import type { recovery } from '../../api/messages'
import { groupByClaim, summarize, timeStamp } from './points'

const point = (namespace: string, source: recovery.Source, unavailable = '') =>
  ({ namespace, claim: 'data', source, unavailable }) as recovery.Point

test('counts only the available points of each PVC', () => {
  const histories = groupByClaim([
    point('shop', 'SOURCE_BACKUP'),
    point('blog', 'SOURCE_TRASH', 'Evicted.'),
    point('shop', 'SOURCE_TRASH'),
    point('shop', 'SOURCE_BACKUP'),
  ])
  expect(histories.map(({ namespace, points }) => [namespace, summarize(points)])).toEqual([
    ['shop', '1 in the trash, 2 backups'],
    ['blog', 'None available'],
  ])
})

test('a time stamp is valid in a name', () => {
  expect(timeStamp(new Date('2027-01-02T15:04:05.678Z'))).toBe('20270102-150405')
})
