import { diffArrays } from 'diff'
import { equal } from '../../edit/merge'

/** Replaces the lines of the base from start to before end. */
interface Hunk {
  start: number
  end: number
  lines: string[]
}

function hunksOf(base: string[], changed: string[]): Hunk[] {
  const parts = diffArrays(base, changed, { timeout: 1000 })
  if (!parts) return [{ start: 0, end: base.length, lines: changed }]
  const hunks: Hunk[] = []
  let at = 0
  for (const { added, removed, value } of parts) {
    const start = at
    if (!added) at += value.length
    if (!added && !removed) continue
    const open = hunks.at(-1)?.end === start ? hunks.pop() : undefined
    hunks.push({ start: open?.start ?? start, end: at, lines: [...(open?.lines ?? []), ...(added ? value : [])] })
  }
  return hunks
}

const overlap = (a: Hunk, b: Hunk) => a.start === b.start || (a.start < b.end && b.start < a.end)

/** Applies the changes between base and mine to theirs. Where both have changed the same lines, mine wins. */
export function mergeText(base: string, mine: string, theirs: string): { merged: string; conflict: boolean } {
  const lines = base.split('\n')
  const my = hunksOf(lines, mine.split('\n'))
  const their = hunksOf(lines, theirs.split('\n')).filter((hunk) => !my.some((other) => equal(hunk, other)))
  const kept = their.filter((hunk) => !my.some((other) => overlap(hunk, other)))
  const merged = [...my, ...kept]
    .sort((a, b) => b.start - a.start)
    .reduce((all, { start, end, lines }) => all.slice(0, start).concat(lines, all.slice(end)), lines)
  return { merged: merged.join('\n'), conflict: kept.length < their.length }
}
