import { persistentStore } from '../lib/store'
import { ApiError, fromResponse, unreachable } from './errors'
import type { session as messages } from './messages'

interface Session extends messages.LoginResponse {
  issuer: string
  /** When the token should be refreshed, by this browser's clock. */
  refreshAt: number
}

/** The credentials of this browser. They are never sent as cookies, which other ports of the host would receive. */
export const session = persistentStore<Session | null>('muster.session', null)

export async function login(request: Partial<messages.LoginRequest>): Promise<void> {
  const response = await fetch('/muster/rpc/muster.session.v1.SessionService/Login', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(request),
  }).catch(() => Promise.reject(unreachable()))
  if (!response.ok) throw await fromResponse(response)
  const result: messages.LoginResponse = await response.json()
  const lifetime = Date.parse(result.expires ?? '') - Date.parse(response.headers.get('Date') ?? '')
  session.set({
    ...result,
    refreshToken: result.refreshToken || (request.refreshToken ?? ''),
    issuer: request.issuer ?? '',
    refreshAt: Date.now() + (lifetime || 60_000) * 0.75,
  })
}

/** Uses a token that the user has pasted. */
export const adoptToken = (token: string) => session.set({ token, refreshToken: '', issuer: '', refreshAt: 0 })

/** Returns a token, after refreshing it if it expires soon or the server has rejected it. */
export async function token(rejected?: string): Promise<string> {
  const due = (current: Session | null) =>
    current?.token === rejected || (!!current?.refreshToken && Date.now() > current.refreshAt)
  if (due(session.get())) {
    // A provider may accept a refresh token only once, so tabs take turns.
    await navigator.locks.request('muster.session', async () => {
      const current = session.get()
      if (!current || !due(current)) return
      if (!current.refreshToken) return session.set(null)
      await login({ issuer: current.issuer, refreshToken: current.refreshToken }).catch((error: ApiError) => {
        if (error.temporary) throw error
        session.set(null)
      })
    })
  }
  const current = session.get()
  if (!current) throw new ApiError(401, 'Your session has ended.')
  return current.token
}

/** The WebSocket subprotocol that carries a token, because browsers cannot set headers on WebSockets. */
export const tokenProtocol = (bearer: string) =>
  `base64url.bearer.authorization.k8s.io.${btoa(bearer).replace(/=+$/, '').replaceAll('+', '-').replaceAll('/', '_')}`
