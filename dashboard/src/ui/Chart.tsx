import { useEffect, useEffectEvent, useRef, useState } from 'react'
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { resolveRange, type Series, type TimeRange, useMetrics } from '../api/metrics'
import { formatBytes, formatCores, formatDateTime, formatDuration, formatNumber, formatPercent } from '../lib/format'
import { useStore } from '../lib/store'
import { zoomTo } from './Time'
import { color, theme } from './theme'
import './chart.css'

const units = {
  bytes: formatBytes,
  bytesPerSecond: (value: number) => `${formatBytes(value)}/s`,
  cores: formatCores,
  number: formatNumber,
  percent: formatPercent,
  perSecond: (value: number) => `${formatNumber(value)}/s`,
  seconds: formatDuration,
}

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
  unit: keyof typeof units
  lines: ChartLine[]
  range: TimeRange
  /** Times of changes, in seconds since the epoch, drawn as vertical lines. */
  markers?: number[]
  height?: number
}

/** The width of the value axis. It is fixed, so that the time axes of stacked charts line up. */
export const axisWidth = 64

const binarySteps = Array.from({ length: 51 }, (_, exponent) => 2 ** exponent)
const clock = new Intl.DateTimeFormat(undefined, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })
const seconds = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' })
const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' })

function axes(unit: ChartProps['unit']): uPlot.Axis[] {
  const common = { stroke: color('muted'), font: '11px Inter, sans-serif', ticks: { show: false } }
  const times: uPlot.Axis.Values = (_, splits, _axis, _space, step) =>
    splits.map((time) => (step >= 86400 ? day : step >= 60 ? clock : seconds).format(time * 1000))
  return [
    { ...common, size: 24, space: 80, grid: { show: false }, values: times },
    {
      ...common,
      size: axisWidth,
      space: 32,
      grid: { stroke: color('border'), width: 1 },
      values: (_, splits) => splits.map(units[unit]),
      ...(unit.startsWith('bytes') && { incrs: binarySteps }),
    },
  ]
}

function drawMarkers({ ctx, bbox, valToPos }: uPlot, markers: number[]) {
  ctx.save()
  ctx.strokeStyle = color('faint')
  ctx.lineWidth = devicePixelRatio
  ctx.setLineDash([2 * devicePixelRatio, 3 * devicePixelRatio])
  ctx.beginPath()
  for (const x of markers.map((time) => Math.round(valToPos(time, 'x', true)) + 0.5)) {
    if (x < bbox.left || x > bbox.left + bbox.width) continue
    ctx.moveTo(x, bbox.top)
    ctx.lineTo(x, bbox.top + bbox.height)
  }
  ctx.stroke()
  ctx.restore()
}

/** A time series chart. All charts on a page share the cursor, and dragging over one narrows the page's time range. */
export function Chart({ title, unit, lines, range, markers = [], height = 140 }: ChartProps) {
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
      color: { limit: 'faint', errors: 'bad-fill', '': `series-${(i % 6) + 1}` }[line.style ?? ''],
    }))
  const [cursor, setCursor] = useState<number | null>(null)
  const container = useRef<HTMLDivElement>(null)

  const create = useEffectEvent((element: HTMLDivElement) => {
    const { start, end } = resolveRange(range)
    const filled = series.filter((line) => line.style !== 'limit').length <= 2
    const options: uPlot.Options = {
      width: element.clientWidth,
      height,
      padding: [8, 8, 0, 0],
      legend: { show: false },
      cursor: { y: false, sync: { key: 'page' }, drag: { setScale: false }, points: { size: 6 } },
      scales: { x: { range: [start, end] }, y: { range: (_, _min, max) => [0, max > 0 ? max * 1.15 : 1] } },
      axes: axes(unit),
      series: [
        {},
        ...series.map((line) => ({
          stroke: color(line.color),
          width: line.style === 'limit' ? 1 : 1.5,
          points: { show: false },
          ...(line.style === 'limit' ? { dash: [5, 5] } : filled && { fill: `${color(line.color)}18` }),
        })),
      ],
      hooks: {
        draw: [(plot) => drawMarkers(plot, markers)],
        setCursor: [(plot) => setCursor(plot.cursor.idx ?? null)],
        setSelect: [
          ({ select, cursor, posToVal }) =>
            cursor.event &&
            select.width > 4 &&
            zoomTo(posToVal(select.left, 'x'), posToVal(select.left + select.width, 'x')),
        ],
      },
    }
    return new uPlot(options, [data?.times ?? [], ...series.map((line) => line.values)], element)
  })
  const look = [useStore(theme), height, ...markers].join()
  // biome-ignore lint/correctness/useExhaustiveDependencies: the plot is created again when its data or look changes.
  useEffect(() => {
    const element = container.current
    if (!element) return
    const plot = create(element)
    const observer = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: plot.height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      plot.destroy()
    }
  }, [data, look])

  const shown = (values: Series['values']) =>
    cursor === null ? values.findLast((value) => value !== null) : values[cursor]
  const time = cursor === null ? undefined : data?.times[cursor]
  return (
    <figure className="chart">
      <figcaption>
        <span className="chart-title">{title}</span>
        <span className="grow truncate muted">{time ? formatDateTime(time * 1000) : data?.warnings[0]}</span>
        {series.map(({ name, values, color, style }) => {
          const value = shown(values)
          return (
            <span key={name} className="chart-legend">
              <i className={style} style={{ borderColor: `var(--${color})` }} />
              <span className="truncate">{name}</span>
              <strong className="number">{value == null ? '–' : units[unit](value)}</strong>
            </span>
          )
        })}
      </figcaption>
      {series.length > 0 ? (
        <div ref={container} className="chart-plot" style={{ height }} />
      ) : (
        <p className="chart-empty" style={{ height }}>
          {error ? error.message : data ? 'No data in this period' : 'Loading…'}
        </p>
      )}
    </figure>
  )
}
