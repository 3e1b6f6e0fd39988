import { request } from './http'
import { useLoad } from './remote'

/** The last `seconds` until now, or a fixed period in seconds since the epoch. */
export type TimeRange = { seconds: number } | { start: number; end: number }

export function resolveRange(range: TimeRange): { start: number; end: number } {
  if ('start' in range) return range
  const end = Date.now() / 1000
  return { start: end - range.seconds, end }
}

export interface Series {
  labels: Record<string, string>
  /** One value for each of the times, or null where data is missing. */
  values: (number | null)[]
}

export interface Metrics {
  times: number[]
  /** The series of each query, in the order of the queries. */
  results: Series[][]
  warnings: string[]
  /** Hints about probable mistakes in the queries. */
  infos: string[]
}

interface Matrix {
  data: { result: { metric: Record<string, string>; values: [number, string][] }[] }
  warnings?: string[]
  infos?: string[]
}

/** Returns a PromQL selector that matches the labels that are not empty. */
export const selector = (labels: Record<string, string | undefined>) =>
  Object.entries(labels)
    .flatMap(([name, value]) => (value ? [`${name}=${JSON.stringify(value)}`] : []))
    .join(',')

/** Returns the Prometheus API that sees one namespace, or everything that the user may read. */
export const metricsApi = (namespace = '') =>
  namespace ? `/prometheus/namespaces/${encodeURIComponent(namespace)}/api/v1` : '/prometheus/api/v1'

/** Returns the times at which a range is evaluated, and a range for rate() that suits them. */
function resolution(range: TimeRange) {
  const period = resolveRange(range)
  const step = Math.ceil((period.end - period.start) / 240 / 15) * 15 || 15
  const start = Math.floor(period.start / step) * step
  // Samples older than two days are five minutes apart.
  const window = `${Math.max(step + 15, Date.now() / 1000 - start > 47 * 3600 ? 900 : 60)}s`
  return { start, end: period.end, step, window }
}

/** Replaces $window in a query. */
export const withWindow = (query: string, range: TimeRange) => query.replaceAll('$window', resolution(range).window)

/** Evaluates queries over a range. A limit of 0 returns all series. */
export async function queryRange(
  queries: string[],
  range: TimeRange,
  signal: AbortSignal,
  { namespace = '', limit = 0 } = {},
): Promise<Metrics> {
  const { start, end, step } = resolution(range)
  const times = Array.from({ length: Math.floor((end - start) / step) + 1 }, (_, i) => start + i * step)
  const responses = await Promise.all(
    queries.map((text) => {
      const form = {
        query: withWindow(text, range),
        start: `${start}`,
        end: `${end}`,
        limit: `${limit}`,
        step: `${step}`,
      }
      return request<Matrix>(`${metricsApi(namespace)}/query_range`, { body: new URLSearchParams(form), signal })
    }),
  )
  const results = responses.map(({ data }) =>
    data.result.map(({ metric, values }) => {
      const byTime = new Map(values.map(([time, value]) => [Math.round(time), Number(value)]))
      return {
        labels: metric,
        values: times.map((time) => (Number.isFinite(byTime.get(time)) ? (byTime.get(time) ?? null) : null)),
      }
    }),
  )
  const notes = (key: 'warnings' | 'infos') => [...new Set(responses.flatMap((response) => response[key] ?? []))]
  return { times, results, warnings: notes('warnings'), infos: notes('infos') }
}

/** Evaluates PromQL queries over a range. In a query, $window is a range for rate() that suits the resolution. */
export const useMetrics = (queries: string[] | null, range: TimeRange) =>
  useLoad(queries && [queries, range], (signal) => queryRange(queries ?? [], range, signal), {
    refresh: 'seconds' in range ? 15_000 : undefined,
    keepWhile: queries,
  })

/** Returns the newest value of a series. */
export const latest = (series: Series | undefined) => series?.values.findLast((value) => value !== null) ?? undefined
