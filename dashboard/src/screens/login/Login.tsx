import { KeyRound } from 'lucide-react'
import { useEffect, useState } from 'react'
import { fromResponse, toApiError, unreachable } from '../../api/errors'
import { rpcPath } from '../../api/http'
import type { session as messages } from '../../api/messages'
import { useLoad } from '../../api/remote'
import { adoptToken, login, session } from '../../api/session'
import logo from '../../shell/logo.svg'
import { Button, Command } from '../../ui/Button'
import { Field } from '../../ui/Field'
import { Loading, Notice } from '../../ui/States'
import { beginAuthorization, finishAuthorization } from './oidc'
import './login.css'

async function loadProviders(signal: AbortSignal): Promise<messages.Provider[]> {
  const options = { method: 'POST', body: '{}', headers: { 'Content-Type': 'application/json' }, signal }
  const response = await fetch(rpcPath('muster.session.v1.SessionService/GetLoginOptions'), options).catch(
    () => undefined,
  )
  if (!response?.ok) throw response ? await fromResponse(response) : unreachable()
  return (await response.json()).providers
}

/** Redeems the login link or the provider's response in the URL, and returns the path to continue at. */
async function redeem(): Promise<string | undefined> {
  const [loginCode, response] = [location.hash.slice(1), new URLSearchParams(location.search)]
  history.replaceState(null, '', '/login')
  if (response.has('state')) return finishAuthorization(response)
  if (loginCode) await login({ loginCode })
  return session.get() ? '/' : undefined
}

function TokenForm({ onError }: { onError(message: string): void }) {
  const [token, setToken] = useState('')
  const submit = async () => {
    const response = await fetch('/api', { headers: { Authorization: `Bearer ${token.trim()}` } }).catch(
      () => undefined,
    )
    if (!response?.ok) return onError('The server did not accept this token.')
    adoptToken(token.trim())
    location.replace(location.pathname === '/login' ? '/' : location.href)
  }
  return (
    <details className="login-token">
      <summary>Use a token instead</summary>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault()
          submit()
        }}
      >
        <Field label="Bearer token" type="password" required value={token} onChange={setToken} />
        <Button type="submit">Log in</Button>
      </form>
    </details>
  )
}

export function Login() {
  const [busy, setBusy] = useState(location.pathname === '/login')
  const [error, setError] = useState('')
  const providers = useLoad(busy ? null : 'providers', loadProviders).data ?? []
  useEffect(() => {
    const run = () =>
      redeem().then(
        (path) => (path ? location.replace(location.origin + path) : setBusy(false)),
        (cause) => {
          setError(toApiError(cause).message)
          setBusy(false)
        },
      )
    if (location.pathname === '/login') run()
    // A new link in the same tab changes only the fragment.
    addEventListener('hashchange', run)
    return () => removeEventListener('hashchange', run)
  }, [])

  return (
    <main className="login">
      <title>Log in · Muster</title>
      <div className="card stack">
        <img src={logo} alt="" width={40} height={40} />
        <h1>Log in to Muster</h1>
        {error && <Notice tone="bad">{error}</Notice>}
        {busy ? (
          <Loading lines={2} />
        ) : (
          <>
            {providers.map((provider) => (
              <Button
                key={provider.issuer}
                variant="primary"
                icon={KeyRound}
                onPress={() => beginAuthorization(provider)}
              >
                Continue with {new URL(provider.issuer).host}
              </Button>
            ))}
            <p className="muted">
              {providers.length > 0 ? 'Or run' : 'Run'} this command on a machine with your kubeconfig, and open the
              link that it prints.
            </p>
            <Command>muster dashboard</Command>
            <TokenForm onError={setError} />
          </>
        )}
      </div>
    </main>
  )
}
