import { useEffect, useEffectEvent, useLayoutEffect, useRef } from 'react'
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import type { Series, TimeRange } from '../api/metrics'
import { useStore } from '../lib/store'
import { ticks } from '../lib/ticks'
import { formatValue, type Unit } from '../lib/units'
import { usePeriod, zoomTo } from './Time'
import { color, theme } from './theme'
import './chart.css'

/** The width of the value axis. It is fixed, so that the time axes of stacked charts line up. */
export const axisWidth = 64

const binarySteps = Array.from({ length: 51 }, (_, exponent) => 2 ** exponent)
const wholeSteps = [1, 10, 100, 1000, 10_000].flatMap((power) => [power, 2 * power, 5 * power])

function axes(unit: Unit, timeAxis: boolean, height: number): uPlot.Axis[] {
  const common = { stroke: color('muted'), font: '11px Inter, sans-serif', ticks: { show: false } }
  const times = ({ scales: { x }, width }: uPlot) =>
    ticks(x?.min ?? 0, x?.max ?? 0).filter((_, i) => width > 440 || i % 2 === 0)
  return [
    {
      ...common,
      show: timeAxis,
      size: 24,
      grid: { show: false },
      splits: (plot) => times(plot).map(({ time }) => time),
      values: (plot) => times(plot).map(({ label }) => label),
    },
    {
      ...common,
      size: axisWidth,
      space: height < 90 ? 18 : 28,
      grid: { stroke: color('border'), width: 1 },
      values: (_, splits) => splits.map((value) => formatValue(value, unit)),
      ...(unit.startsWith('bytes') && { incrs: binarySteps }),
      ...(unit === 'count' && { incrs: wholeSteps }),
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

/** Returns the values between two gaps, which no line shows. */
function isolatedPoints({ data }: uPlot, index: number): number[] {
  const values = Array.from(data[index] ?? [])
  return values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? [i] : []))
}

interface PlotProps {
  times: number[]
  /** A color is the name of a variable in theme.css. */
  series: { name: string; values: Series['values']; color: string; dash?: number[]; limit?: boolean }[]
  unit: Unit
  range: TimeRange
  height: number
  timeAxis?: boolean
  markers?: number[]
  /** The highest value to fit, if not that of all series. */
  top?: number
  /** Receives the index of the time under the pointer. */
  onCursor(index: number | null): void
}

/** Draws series. All plots on a page share the cursor, and dragging over a plot narrows the page's time range. */
export function Plot({ times, series, unit, range, height, timeAxis = true, markers = [], top, onCursor }: PlotProps) {
  const container = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(null)
  const { start, end } = usePeriod(range)
  const period = useEffectEvent((): uPlot.Range.MinMax => [start, end])
  const scale = useEffectEvent((min: number, max: number): uPlot.Range.MinMax => {
    const low = Math.min(min, 0) * 1.15
    const high = unit === 'percent' ? Math.max(max, 1) : Math.max(top ?? max, 0) * 1.15
    return low < high ? [low, high] : [0, unit === 'cores' ? 0.01 : 1]
  })
  const draw = useEffectEvent((plot: uPlot) => drawMarkers(plot, markers))
  const moveCursor = useEffectEvent(onCursor)
  const values = useEffectEvent((): uPlot.AlignedData => [times, ...series.map((line) => line.values)])

  const create = useEffectEvent((element: HTMLDivElement) => {
    const filled = series.filter((line) => !line.limit).length <= 2
    const options: uPlot.Options = {
      width: element.clientWidth,
      height,
      padding: [8, 8, timeAxis ? 0 : 8, 0],
      legend: { show: false },
      cursor: { y: false, sync: { key: 'page' }, drag: { setScale: false }, points: { size: 6 } },
      scales: {
        x: { range: () => period() },
        y: { range: (_, min, max) => scale(min, max) },
      },
      axes: axes(unit, timeAxis, height),
      series: [
        {},
        ...series.map((line) => ({
          stroke: color(line.color),
          width: line.limit ? 1 : 1.5,
          dash: line.dash,
          points: { show: false, size: 4, fill: color(line.color), filter: isolatedPoints },
          ...(unit === 'count' && { paths: uPlot.paths.stepped?.({ align: 1 }) }),
          ...(filled && !line.limit && { fill: `${color(line.color)}18` }),
        })),
      ],
      hooks: {
        draw: [(plot) => draw(plot)],
        setCursor: [(plot) => moveCursor(plot.cursor.idx ?? null)],
        setSelect: [
          (plot) => {
            const { left, width } = plot.select
            // The other charts of the page receive the selection too, but without the event.
            if (plot.cursor.event && width > 4) zoomTo(plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x'))
            plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
          },
        ],
      },
    }
    return new uPlot(options, values(), element)
  })
  const look = [useStore(theme), height, timeAxis, unit, ...series.map((line) => [line.name, line.color])].join()
  // biome-ignore lint/correctness/useExhaustiveDependencies: the plot is created again when its look changes.
  useLayoutEffect(() => {
    const element = container.current
    if (!element) return
    const created = create(element)
    plot.current = created
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: created.height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      created.destroy()
      plot.current = null
    }
  }, [look])
  // biome-ignore lint/correctness/useExhaustiveDependencies: new data keeps the plot, and so the cursor and a drag.
  useEffect(() => plot.current?.setData(values()), [times, start, end, markers.join()])

  return <div ref={container} className="chart-plot" style={{ height }} />
}
