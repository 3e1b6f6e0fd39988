import { count, formatDateTime } from '../../lib/format'
import { formatValue, type Unit } from '../../lib/units'
import { Card, SimpleTable } from '../../ui/Page'
import { maxSeries, type Sample } from './evaluate'
import { commonLabels, nameOf } from './series'

type Column = [heading: string, cell: (sample: Sample) => string]

/** The result of an instant query in the server's order, with a column for each label. Plain numbers are not rounded. */
export function SampleTable({ samples, unit }: { samples: Sample[]; unit: Unit }) {
  const rows = samples.slice(0, maxSeries)
  const common = commonLabels(rows.map(({ labels }) => labels))
  const names = [...new Set(rows.flatMap(({ labels }) => Object.keys(labels)))]
    .filter((name) => !Object.hasOwn(common, name))
    .sort()
  const firstTime = rows[0]?.time ?? 0
  const severalTimes = rows.some(({ time }) => time !== firstTime)
  const columns: Column[] = [
    [
      'Value',
      ({ value }) => (unit !== 'number' && Number.isFinite(Number(value)) ? formatValue(Number(value), unit) : value),
    ],
  ]
  if (severalTimes) columns.push(['Time', ({ time }) => formatDateTime(time * 1000)])
  for (const name of names) columns.push([name === '__name__' ? 'Metric' : name, ({ labels }) => labels[name] ?? '–'])
  const total = count(samples.length, 'value')
  return (
    <Card
      title={rows.length < samples.length ? `The first ${rows.length} of ${total}` : total}
      note={!severalTimes && formatDateTime(firstTime * 1000)}
      flush
    >
      <div className="sample-table">
        <SimpleTable
          label="Values"
          rows={rows}
          rowKey={({ labels, time }) => `${nameOf(labels)} ${time}`}
          columns={columns}
        />
      </div>
      {nameOf(common) && (
        <p className="sample-labels muted small">
          All values have <code>{nameOf(common)}</code>
        </p>
      )}
    </Card>
  )
}
