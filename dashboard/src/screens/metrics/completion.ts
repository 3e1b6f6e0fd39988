import { PromQLExtension } from '@prometheus-io/codemirror-promql'
import { request } from '../../api/http'
import { metricsApi, resolveRange, type TimeRange } from '../../api/metrics'

/** The number of names or values that one completion loads. */
const maxOptions = 5000

/** Returns PromQL support that completes the series of a namespace and a range, with the user's credentials. */
export function promql(namespace: string, range: TimeRange): PromQLExtension {
  const fetchFn = async (input: RequestInfo, init?: RequestInit) => {
    const url = new URL(String(input), location.origin)
    for (const [name, value] of Object.entries({ ...resolveRange(range), limit: maxOptions })) {
      url.searchParams.set(name, `${value}`)
    }
    return Response.json(await request(url.pathname + url.search, { signal: init?.signal ?? undefined }))
  }
  return new PromQLExtension().setComplete({ remote: { apiPrefix: metricsApi(namespace), httpMethod: 'GET', fetchFn } })
}
