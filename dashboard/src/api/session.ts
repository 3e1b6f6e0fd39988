import { persistentStore } from '../lib/store'
import { ApiError, fromResponse, unreachable } from './errors'
import type { session as messages } from './messages'

interface Session {
  token: string
  /** These are empty unless an identity provider can refresh the token. */
  refreshToken: string
  issuer: string
  /** When the token should be refreshed, and when it expires, by this browser's clock. */
  refreshAt: number
  expiresAt: number
}

/** The credentials of this browser. They are never sent as cookies, which other ports of the host would receive. */
export const session = persistentStore<Session | null>('muster.session', null)

type AnonymousMethod = 'GetLoginOptions' | 'Login' | 'GetInvitation' | 'AcceptInvitation'

/** Calls a method of SessionService without credentials. */
export async function callAnonymously(method: AnonymousMethod, body: object): Promise<Response> {
  const response = await fetch(`/muster/rpc/muster.session.v1.SessionService/${method}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(40_000),
  }).catch(() => Promise.reject(unreachable()))
  if (!response.ok) throw await fromResponse(response)
  return response
}

async function exchange(request: Partial<messages.LoginRequest>): Promise<Session> {
  const response = await callAnonymously('Login', request)
  const result: messages.LoginResponse = await response.json().catch(() => Promise.reject(unreachable()))
  // The browser's clock may be wrong, so the lifetime comes from the server's.
  const lifetime = Date.parse(result.expires ?? '') - Date.parse(response.headers.get('Date') ?? '') || 60_000
  return {
    token: result.token,
    refreshToken: result.refreshToken || (request.refreshToken ?? ''),
    issuer: request.issuer ?? '',
    refreshAt: Date.now() + Math.max(lifetime * 0.75, 1000),
    expiresAt: Date.now() + lifetime,
  }
}

export const login = async (request: Partial<messages.LoginRequest>) => session.set(await exchange(request))

/** Uses a token that the user has pasted. */
export const adoptToken = (token: string) =>
  session.set({ token, refreshToken: '', issuer: '', refreshAt: 0, expiresAt: 0 })

/**
 * Resolves when a session has been replaced or ended, by any tab. It rejects on a temporary failure.
 *
 * A provider may revoke a login whose refresh token is used twice. Each session therefore has its own lock, and the
 * tab that replaces the session keeps the lock until the other tabs have seen the change in localStorage.
 */
function replace(old: Session): Promise<void> {
  const unchanged = () => session.get()?.refreshAt === old.refreshAt
  return new Promise((resolve, reject) => {
    const waiting = new AbortController()
    const unsubscribe = session.subscribe(() => {
      if (unchanged()) return
      resolve()
      waiting.abort()
    })
    navigator.locks
      .request(`muster.session.${old.refreshAt}`, { signal: waiting.signal }, async () => {
        if (!unchanged()) return
        const next = await exchange({ issuer: old.issuer, refreshToken: old.refreshToken }).catch((error: ApiError) =>
          error.temporary ? Promise.reject(error) : null,
        )
        if (unchanged()) session.set(next) // The user may have logged out meanwhile.
        await new Promise((release) => setTimeout(release, 60_000))
      })
      .then(resolve, reject)
      .finally(unsubscribe)
  })
}

let refreshing: Promise<void> | undefined

function refresh(old: Session): Promise<void> {
  refreshing ??= replace(old).finally(() => {
    refreshing = undefined
  })
  return refreshing
}

// Providers expire idle logins, so an open tab refreshes even if it sends no requests. The next tick retries a failure.
setInterval(() => {
  const current = session.get()
  if (current?.refreshToken && Date.now() >= current.refreshAt) refresh(current).catch(() => {})
}, 5000)

/** Returns a token, after refreshing it if it has expired or the server has rejected it. */
export async function token(rejected?: string): Promise<string> {
  const old = session.get()
  if (old?.refreshToken && (old.token === rejected || Date.now() >= old.expiresAt)) await refresh(old)
  else if (old && old.token === rejected) session.set(null)
  const current = session.get()
  if (!current) throw new ApiError(401, 'Your session has ended.')
  return current.token
}

/** The WebSocket subprotocol that carries a token, because browsers cannot set headers on WebSockets. */
export const tokenProtocol = (bearer: string) =>
  `base64url.bearer.authorization.k8s.io.${btoa(bearer).replace(/=+$/, '').replaceAll('+', '-').replaceAll('/', '_')}`
