import type { recovery } from '../../api/messages'
import { count } from '../../lib/format'
import { type ClaimName, keyOf } from './volumes'

export interface History extends ClaimName {
  /** Newest first. */
  points: recovery.Point[]
}

/** Groups points by their PVCs, and keeps their order. */
export function groupByClaim(points: recovery.Point[]): History[] {
  const histories = new Map<string, History>()
  for (const point of points) {
    const claim = { namespace: point.namespace, name: point.claim }
    const history = histories.get(keyOf(claim)) ?? { ...claim, points: [] }
    history.points.push(point)
    histories.set(keyOf(claim), history)
  }
  return [...histories.values()]
}

const nouns = [
  ['SOURCE_TRASH', 'in the trash', 'in the trash'],
  ['SOURCE_SNAPSHOT', 'snapshot', 'snapshots'],
  ['SOURCE_BACKUP', 'backup', 'backups'],
  ['SOURCE_COPY', 'copy', 'copies'],
] as const

/** Counts the points that can be restored, such as "1 in the trash, 3 backups". */
export function summarize(points: recovery.Point[]): string {
  const parts = nouns.flatMap(([source, one, many]) => {
    const n = points.filter((point) => point.source === source && !point.unavailable).length
    return n > 0 ? [count(n, one, many)] : []
  })
  return parts.join(', ') || 'None available'
}

/** A time in UTC for the name of a snapshot or a file, such as 20270102-150405. */
export const timeStamp = (time: Date) => time.toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-')
