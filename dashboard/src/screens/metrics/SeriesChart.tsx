import { useMemo, useState } from 'react'
import type { Series, TimeRange } from '../../api/metrics'
import { formatDateTime } from '../../lib/format'
import { formatValue, type Unit } from '../../lib/units'
import { useParameter } from '../../lib/url'
import { Card, SimpleTable } from '../../ui/Page'
import { Plot } from '../../ui/Plot'
import { commonLabels, nameOf, rank } from './series'

const colors = 6
/** Each color is used for a solid and a dashed line. */
const maxDrawn = 2 * colors
const maxListed = 50

interface SeriesChartProps {
  times: number[]
  series: Series[]
  unit: Unit
  range: TimeRange
}

/** Draws the largest series, above a legend in which the user can select one series. */
export function SeriesChart({ times, series, unit, range }: SeriesChartProps) {
  const [only, setOnly] = useParameter('series')
  const [cursor, setCursor] = useState<number | null>(null)
  const ranked = useMemo(() => rank(series), [series])
  const common = useMemo(() => commonLabels(series.map(({ labels }) => labels)), [series])
  const selected = only ? ranked.find(({ name }) => name === only) : undefined
  // Colors follow the names, so that they stay when the ranks change.
  const drawn = (selected ? [selected] : ranked.slice(0, maxDrawn))
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map((line, i) => ({ ...line, color: `series-${(i % colors) + 1}`, dash: i < colors ? undefined : [6, 4] }))
  const time = cursor === null ? undefined : times[cursor]

  const legend = ({ name, labels }: (typeof ranked)[number]) => {
    const line = drawn.find((line) => line.name === name)
    const pressed = name === selected?.name
    return (
      <button type="button" className="series-name" aria-pressed={pressed} onClick={() => setOnly(pressed ? '' : name)}>
        <i style={line && { borderTop: `3px ${line.dash ? 'dashed' : 'solid'} var(--${line.color})` }} />
        {nameOf(labels, common) || (ranked.length > 1 ? 'Without labels' : 'Result')}
      </button>
    )
  }
  const notes = [
    !selected && ranked.length > maxDrawn && `The chart draws the ${maxDrawn} largest of ${ranked.length} series.`,
    ranked.length > maxListed && `The legend lists ${maxListed}.`,
    ranked.length > 1 &&
      (selected ? 'Select the series again to draw the others.' : 'Select a series to draw it alone.'),
  ]
  return (
    <Card flush>
      <figure className="chart series-chart">
        <figcaption className="muted">
          {time ? formatDateTime(time * 1000) : 'Drag over the chart to narrow the time range'}
        </figcaption>
        <Plot times={times} series={drawn} unit={unit} range={range} height={280} onCursor={setCursor} />
      </figure>
      <div className="series-notes muted small">
        <p>{notes.filter(Boolean).join(' ')}</p>
        {nameOf(common) && (
          <p>
            All series have <code>{nameOf(common)}</code>
          </p>
        )}
      </div>
      <div className="series-legend">
        <SimpleTable
          label="Series"
          rows={ranked.slice(0, maxListed)}
          rowKey={({ name }) => name}
          columns={[
            ['Series', legend],
            ['Min', ({ min }) => formatValue(min, unit)],
            ['Max', ({ max }) => formatValue(max, unit)],
            [time ? 'Value' : 'Last', ({ values, last }) => formatValue(cursor === null ? last : values[cursor], unit)],
          ]}
        />
      </div>
    </Card>
  )
}
