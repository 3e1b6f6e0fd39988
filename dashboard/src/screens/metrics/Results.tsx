import { SearchX } from 'lucide-react'
import type { ApiError } from '../../api/errors'
import type { Remote } from '../../api/remote'
import { sentence } from '../../lib/format'
import type { Unit } from '../../lib/units'
import { Card } from '../../ui/Page'
import { Empty, Loaded, Notice } from '../../ui/States'
import { maxSeries, type Query, type Result } from './evaluate'
import { mistakeOf, splitAt } from './mistake'
import { SampleTable } from './SampleTable'
import { SeriesChart } from './SeriesChart'

function Rejection({ text, error }: { text: string; error: ApiError }) {
  const mistake = mistakeOf(error)
  const isRangeVector = error.code === 400 && text.endsWith(']')
  if (!mistake)
    return (
      <Notice tone="bad">
        {sentence(error.message)} {isRangeVector && 'To draw a range vector, apply a function such as rate.'}
      </Notice>
    )
  const [before, at, after] = splitAt(text, mistake)
  return (
    <Notice tone="bad">
      <strong>
        Line {mistake.line}, column {mistake.column}:
      </strong>{' '}
      {mistake.message}
      <code className="query-mistake">
        {before}
        <mark>{at}</mark>
        {after}
      </code>
    </Notice>
  )
}

function Content({ query, result, unit }: { query: Query; result: Result; unit: Unit }) {
  if (result.seriesCount === 0) {
    return (
      <Card>
        <Empty icon={SearchX} title="No series match">
          Check the metric's name, its labels and the time range. The query sees only{' '}
          {query.namespace ? `the selected namespace, ${query.namespace}` : 'the series that you may read'}.
        </Empty>
      </Card>
    )
  }
  if ('samples' in result) return <SampleTable samples={result.samples} unit={unit} />
  return <SeriesChart times={result.times} series={result.series} unit={unit} range={query.range} />
}

/** A query's chart or table below its warnings, or the reason why the query has failed. */
export function Results({ query, remote, unit }: { query: Query; remote: Remote<Result>; unit: Unit }) {
  const { error } = remote
  if (error?.code === 400 || error?.code === 422) return <Rejection text={query.text} error={error} />
  return (
    <Loaded remote={remote} lines={6}>
      {(result) => (
        <>
          {result.warnings.length > 0 && (
            <Notice tone="warn">
              {result.warnings.map((warning) => (
                <p key={warning}>{sentence(warning)}</p>
              ))}
              {result.seriesCount === maxSeries && (
                <p>This page loads the first {maxSeries} series. Add label matchers, or use sum or topk.</p>
              )}
            </Notice>
          )}
          {result.infos.map((info) => (
            <Notice key={info}>{sentence(info)}</Notice>
          ))}
          <Content query={query} result={result} unit={unit} />
        </>
      )}
    </Loaded>
  )
}
