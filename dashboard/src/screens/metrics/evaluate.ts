import { request } from '../../api/http'
import { metricsApi, queryRange, type Series, type TimeRange, withWindow } from '../../api/metrics'

/** The number of series that the page loads. */
export const maxSeries = 500

export interface Query {
  text: string
  namespace: string
  range: TimeRange
}

/** A row of the table. A range vector has a row for each sample. */
export interface Sample {
  labels: Series['labels']
  time: number
  value: string
}

export type Result = { warnings: string[]; infos: string[]; seriesCount: number } & (
  | { times: number[]; series: Series[] }
  | { samples: Sample[] }
)

type Point = [time: number, value: string]

interface InstantResponse {
  data:
    | { resultType: 'scalar' | 'string'; result: Point }
    | { resultType: 'vector'; result: { metric: Series['labels']; value: Point }[] }
    | { resultType: 'matrix'; result: { metric: Series['labels']; values: Point[] }[] }
  warnings?: string[]
  infos?: string[]
}

function toMatrix(data: InstantResponse['data']) {
  if (data.resultType === 'matrix') return data.result
  if (data.resultType === 'vector') return data.result.map(({ metric, value }) => ({ metric, values: [value] }))
  return [{ metric: {}, values: [data.result] }]
}

/** Evaluates a query at the end of its range. */
export async function evaluateInstant({ text, namespace, range }: Query, signal: AbortSignal): Promise<Result> {
  const body = new URLSearchParams({ query: withWindow(text, range), limit: `${maxSeries}` })
  if ('end' in range) body.set('time', `${range.end}`)
  const {
    data,
    warnings = [],
    infos = [],
  } = await request<InstantResponse>(`${metricsApi(namespace)}/query`, { body, signal })
  const matrix = toMatrix(data)
  const samples = matrix.flatMap(({ metric, values }) =>
    values.map(([time, value]) => ({ labels: metric, time, value })),
  )
  return { samples, seriesCount: matrix.length, warnings, infos }
}

export async function evaluateRange({ text, namespace, range }: Query, signal: AbortSignal): Promise<Result> {
  const { results, ...rest } = await queryRange([text], range, signal, { namespace, limit: maxSeries })
  const series = results.flat()
  return { ...rest, series, seriesCount: series.length }
}
