import { ChartLine as ChartIcon } from 'lucide-react'
import { createContext, type ReactNode, use, useEffect, useState } from 'react'
import { query } from '../api/http'
import { type Series, type TimeRange, useMetrics, withWindow } from '../api/metrics'
import { formatDateTime, sentence } from '../lib/format'
import { formatValue, type Unit } from '../lib/units'
import { Button, ButtonLink } from './Button'
import { Menu, MenuItem } from './Menu'
import { Plot } from './Plot'
import { Notice } from './States'
import { rangeParameter } from './Time'
import './chart.css'

export interface ChartLine {
  /** PromQL, in which $window is a range for rate(). */
  query: string
  /** The legend, or a function that names each series of the result. */
  label: string | ((labels: Series['labels']) => string)
  /** A limit is a dashed gray line, and errors are red. */
  style?: 'limit' | 'errors'
}

export interface ChartProps {
  title: string
  unit: Unit
  lines: ChartLine[]
  range: TimeRange
  /** Times of changes, in seconds since the epoch, drawn as vertical lines. */
  markers?: number[]
  height?: number
  /** Set it to false for all but the last of stacked charts. */
  timeAxis?: boolean
  /** Leaves a limit to the legend if it is so high that it would flatten the other lines. */
  clipLimits?: boolean
}

/** Receives whether a live chart ends with errors. */
export const ReportErrors = createContext((_shown: boolean) => {})

const ReportWarning = createContext((_warning: string | undefined) => {})

/** Lays out charts below one warning about missing data. */
export function Charts({ className, children }: { className: string; children: ReactNode }) {
  const [warning, setWarning] = useState<string>()
  return (
    <ReportWarning value={setWarning}>
      {warning && (
        <Notice tone="warn">
          {sentence(warning.replace('the results omit', 'these charts omit').replace(': it', ' because it'))}
        </Notice>
      )}
      <div className={className}>{children}</div>
    </ReportWarning>
  )
}

/** Opens the query of a line on the Metrics page. */
function QueryLink({ title, unit, lines, range }: ChartProps) {
  const appearance = { variant: 'quiet', icon: ChartIcon, label: `Open the query of ${title}` } as const
  const link = (line: ChartLine) =>
    `/metrics${query({ query: withWindow(line.query, range), range: rangeParameter(range), unit })}`
  const [first, second] = lines
  if (first && !second) return <ButtonLink {...appearance} href={link(first)} />
  return (
    <Menu trigger={<Button {...appearance} />}>
      {lines.map((line) => (
        <MenuItem key={line.query} href={link(line)}>
          {`Query: ${typeof line.label === 'string' ? line.label : title}`}
        </MenuItem>
      ))}
    </Menu>
  )
}

const limitDash = (name: string) => (name === 'Request' ? [2, 3] : [6, 5])

/** A chart of PromQL queries, with a title and a legend. */
export function Chart({
  title,
  unit,
  lines,
  range,
  markers = [],
  height = 140,
  timeAxis = true,
  clipLimits,
}: ChartProps) {
  const { data, error } = useMetrics(
    lines.map((line) => line.query),
    range,
  )
  const series = lines
    .flatMap(({ label, style }, i) =>
      (data?.results[i] ?? []).map(({ labels, values }) => ({
        name: typeof label === 'string' ? label : label(labels),
        style,
        values,
      })),
    )
    .slice(0, 12)
    .map((line, i) => ({
      ...line,
      limit: line.style === 'limit',
      dash: line.style === 'limit' ? limitDash(line.name) : undefined,
      color: { limit: 'faint', errors: 'bad-fill', '': `series-${(i % 6) + 1}` }[line.style ?? ''],
    }))
  const report = use(ReportWarning)
  useEffect(() => data && report(data.warnings[0]), [data, report])
  const reportErrors = use(ReportErrors)
  const endsWithErrors = 'seconds' in range && series.some(({ style, values }) => style === 'errors' && values.at(-1))
  useEffect(() => {
    if (!endsWithErrors) return
    reportErrors(true)
    return () => reportErrors(false)
  }, [endsWithErrors, reportErrors])
  const [cursor, setCursor] = useState<number | null>(null)
  const used = Math.max(0, ...series.flatMap(({ style, values }) => (style === 'limit' ? [] : values.map(Number))))
  const clipped = (max: number) => clipLimits && used > 0 && max > 3 * used
  const isDrawn = (values: Series['values'], style: ChartLine['style']) =>
    style !== 'limit' || !clipped(Math.max(...values.map(Number)))
  const shown = (values: Series['values']) =>
    cursor === null ? values.findLast((value) => value !== null) : values[cursor]
  const time = cursor === null ? undefined : data?.times[cursor]
  return (
    <figure className="chart">
      <figcaption>
        <span className="chart-title">{title}</span>
        <QueryLink title={title} unit={unit} lines={lines} range={range} />
        <span className="grow truncate muted">{time && formatDateTime(time * 1000)}</span>
        {series.map(({ name, values, color, style }) => {
          const value = shown(values)
          return (
            <span key={name} className="chart-legend">
              {isDrawn(values, style) && (
                <i className={name === 'Request' ? 'request' : style} style={{ borderColor: `var(--${color})` }} />
              )}
              <span className="truncate">{name}</span>
              <strong className="number">{formatValue(value, unit)}</strong>
            </span>
          )
        })}
      </figcaption>
      {data && series.some(({ style }) => style !== 'limit') ? (
        <Plot
          times={data.times}
          series={series}
          unit={unit}
          range={range}
          height={height}
          timeAxis={timeAxis}
          markers={markers}
          top={series.every(({ values, style }) => isDrawn(values, style)) ? undefined : used}
          onCursor={setCursor}
        />
      ) : (
        <p className="chart-empty" style={{ height: data ? 48 : height }}>
          {error ? error.message : data ? 'No data in this period' : 'Loading…'}
        </p>
      )}
    </figure>
  )
}
