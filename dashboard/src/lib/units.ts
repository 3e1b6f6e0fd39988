import { formatBytes, formatCores, formatDuration, formatNumber, formatPercent } from './format'

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 4 })
const scientific = new Intl.NumberFormat('en', { notation: 'scientific' })

const formats = {
  bytes: formatBytes,
  bytesPerSecond: (value: number) => `${formatBytes(value)}/s`,
  cores: formatCores,
  /** Whole numbers that change in steps, such as replicas. */
  count: formatNumber,
  number: (value: number) =>
    value < 100_000 ? formatNumber(value) : (value < 1e15 ? compact : scientific).format(value),
  percent: formatPercent,
  perSecond: (value: number) => `${formatNumber(value)}/s`,
  seconds: (value: number) =>
    value === 0 ? '0' : value >= 1 && value < 60 ? `${formatNumber(value)}s` : formatDuration(value),
}

export type Unit = keyof typeof formats

/** Formats a value of a chart. A gap is a dash. */
export function formatValue(value: number | null | undefined, unit: Unit): string {
  if (value == null) return '–'
  return (value < 0 ? '-' : '') + formats[unit](Math.abs(value))
}
