import { ZoomOut } from 'lucide-react'
import { useMemo, useState } from 'react'
import type { TimeRange } from '../api/metrics'
import { formatDateTime, formatDuration } from '../lib/format'
import { Store, useStore } from '../lib/store'
import { setParameters, useParameter } from '../lib/url'
import { Button } from './Button'
import { Segmented } from './Field'

const tick = new Store(Date.now())
setInterval(() => document.hidden || tick.set(Date.now()), 5000)

/** The time since a timestamp, such as "5m", followed by the suffix. */
export function Age({ time, suffix = '' }: { time: string | undefined; suffix?: string }) {
  useStore(tick)
  // A custom resource can have anything in place of a time.
  if (typeof time !== 'string' || Number.isNaN(Date.parse(time))) return null
  return (
    <time className="number" dateTime={time} title={formatDateTime(time)}>
      {formatDuration(Math.floor((Date.now() - Date.parse(time)) / 1000))}
      {suffix}
    </time>
  )
}

const presets = { '15m': 900, '1h': 3600, '6h': 6 * 3600, '24h': 86400, '7d': 7 * 86400, '14d': 14 * 86400 }

/** The page's time range, from the URL. Everything that has a time axis follows it. */
export function useTimeRange(fallback: keyof typeof presets = '1h'): TimeRange {
  const [text] = useParameter('range', fallback)
  return useMemo(() => {
    const [start = 0, end = 0] = text.split('-').map(Number)
    if (start > 0 && end > start && end < 2 ** 33) return { start, end }
    return { seconds: presets[Object.hasOwn(presets, text) ? (text as keyof typeof presets) : fallback] }
  }, [text, fallback])
}

/** Returns the value of the URL's parameter `range`. */
export function rangeParameter(range: TimeRange): string {
  if ('start' in range) return `${Math.floor(range.start)}-${Math.ceil(range.end)}`
  return Object.entries(presets).find(([, seconds]) => seconds === range.seconds)?.[0] ?? ''
}

/** The initial range for an object: short if the object is new, and otherwise `usual`. */
export const useRangeSince = (created: string | undefined, usual: keyof typeof presets = '1h') =>
  useState(Date.now() - Date.parse(created ?? '') < 1800_000 ? '15m' : usual)[0]

/** The start and end of a range. All callers use one clock, so that their time axes line up. */
export function usePeriod(range: TimeRange): { start: number; end: number } {
  // The end is the next tick, so that what has just happened is inside the period.
  const end = useStore(tick) / 1000 + 5
  return 'start' in range ? range : { start: end - range.seconds, end }
}

/** Narrows the page's time range. The browser's Back button widens it again. */
export const zoomTo = (start: number, end: number) =>
  setParameters({ range: rangeParameter({ start, end: Math.max(end, start + 30) }) }, { replace: false })

const period = new Intl.DateTimeFormat(undefined, {
  month: 'short',
  day: 'numeric',
  hour: 'numeric',
  minute: '2-digit',
  hourCycle: 'h23',
})

export function TimeRangePicker({ fallback = '1h' }: { fallback?: keyof typeof presets }) {
  const [text, setText] = useParameter('range', fallback)
  const range = useTimeRange(fallback)
  return (
    <div className="row wrap">
      {'start' in range && (
        <Button icon={ZoomOut} onPress={() => setText(fallback)}>
          {period.formatRange(range.start * 1000, range.end * 1000)}
        </Button>
      )}
      <Segmented
        label="Time range"
        value={text}
        onChange={setText}
        options={Object.keys(presets).flatMap((key) =>
          key !== '14d' || key === fallback ? [[key, key] as const] : [],
        )}
      />
    </div>
  )
}
