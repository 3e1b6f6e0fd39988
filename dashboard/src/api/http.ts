import { formatJson, parseJson } from '../lib/json'
import { fromResponse, unreachable } from './errors'
import type { Methods } from './messages'
import { token } from './session'

export interface RequestOptions {
  method?: string
  /** Sent as JSON, or as a form if it is a URLSearchParams. */
  body?: unknown
  headers?: Record<string, string>
  signal?: AbortSignal
}

/** Whether a path has Kubernetes objects. The other APIs send 64-bit integers as strings, so their numbers are floats. */
export const servesObjects = (path: string) => path.startsWith('/api')

/** Sends an authenticated request without a time limit, and returns its successful response. It throws an ApiError. */
export async function openResponse(path: string, { method, body, headers, signal }: RequestOptions): Promise<Response> {
  const form = body instanceof URLSearchParams
  const send = (bearer: string) =>
    fetch(path, {
      method: method ?? (body === undefined ? 'GET' : 'POST'),
      body: form || body === undefined ? body : formatJson(body),
      headers: {
        Accept: 'application/json',
        Authorization: `Bearer ${bearer}`,
        ...(form || body === undefined ? {} : { 'Content-Type': 'application/json' }),
        ...headers,
      },
      signal,
    }).catch(() => Promise.reject(unreachable()))

  const bearer = await token()
  let response = await send(bearer)
  if (response.status === 401) response = await send(await token(bearer))
  if (!response.ok) throw await fromResponse(response)
  return response
}

/** Sends an authenticated request and decodes the JSON response. It throws an ApiError. */
export async function request<T>(path: string, options: RequestOptions = {}): Promise<T> {
  const signal = AbortSignal.any([AbortSignal.timeout(60_000), ...(options.signal ? [options.signal] : [])])
  const response = await openResponse(path, { ...options, signal })
  return response
    .text()
    .then<T>(servesObjects(path) ? parseJson : JSON.parse)
    .catch(() => Promise.reject(unreachable()))
}

type DeepPartial<T> = T extends unknown[] ? T : T extends object ? { [K in keyof T]?: DeepPartial<T[K]> } : T

export type Method = keyof Methods
export type RequestOf<M extends Method> = DeepPartial<Methods[M][0]>
export type ResponseOf<M extends Method> = Methods[M][1]

export const rpcPath = (method: Method) => `/muster/rpc/${method}`

/** Calls a unary method of Muster's API. */
export const rpc = <M extends Method>(method: M, body: RequestOf<M>, signal?: AbortSignal) =>
  request<ResponseOf<M>>(rpcPath(method), { body, signal })

/** Returns a query string without the parameters that are empty. */
export function query(parameters: Record<string, string | number | boolean | undefined>): string {
  const text = new URLSearchParams(
    Object.entries(parameters).flatMap(([name, value]) => (value ? [[name, String(value)]] : [])),
  ).toString()
  return text && `?${text}`
}
