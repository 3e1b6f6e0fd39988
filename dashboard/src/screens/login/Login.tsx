import { KeyRound } from 'lucide-react'
import { useEffect, useState } from 'react'
import { unreachable } from '../../api/errors'
import type { session as messages } from '../../api/messages'
import { useLoad } from '../../api/remote'
import { adoptToken, callAnonymously, login, session } from '../../api/session'
import { useStore } from '../../lib/store'
import { Button, Command } from '../../ui/Button'
import { Field } from '../../ui/Field'
import { Loading } from '../../ui/States'
import { describe, LoginCard } from './LoginCard'
import { beginAuthorization, finishAuthorization } from './oidc'

const returnKey = 'muster.return'

const loadOptions = async (): Promise<messages.GetLoginOptionsResponse> =>
  (await callAnonymously('GetLoginOptions', {})).json()

/** Goes to the page that this tab showed before the login. Without the origin, "//host" would leave the site. */
function leave() {
  const path = sessionStorage.getItem(returnKey) ?? '/'
  sessionStorage.removeItem(returnKey)
  location.replace(location.origin + path)
}

/** Redeems the login link or the provider's response in the URL, if there is one. */
async function redeem() {
  const [loginCode, response] = [location.hash.slice(1), new URLSearchParams(location.search)]
  history.replaceState(null, '', '/login')
  if (response.has('state')) await finishAuthorization(response)
  else if (loginCode) await login({ loginCode })
}

function PasswordForm({ primary, onError }: { primary: boolean; onError(message: string): void }) {
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const [pending, setPending] = useState(false)
  const submit = async () => {
    setPending(true)
    onError('')
    try {
      await login({ user: user.trim(), password: password.trim() })
      if (location.pathname === '/login') leave()
    } catch (cause) {
      onError(describe(cause))
      setPending(false)
    }
  }
  return (
    <form
      className="stack"
      method="post"
      onSubmit={(event) => {
        event.preventDefault()
        if (!pending) submit()
      }}
    >
      <Field label="User name" name="username" autoComplete="username" required value={user} onChange={setUser} />
      <Field
        label="Password"
        name="password"
        type="password"
        autoComplete="current-password"
        required
        pattern=".*\S.*"
        value={password}
        onChange={setPassword}
      />
      <Button type="submit" variant={primary ? 'primary' : 'secondary'} pending={pending}>
        Log in
      </Button>
    </form>
  )
}

function TokenForm({ onError }: { onError(message: string): void }) {
  const [token, setToken] = useState('')
  const submit = async () => {
    const bearer = token.trim()
    if (!/^[!-~]+$/.test(bearer)) return onError('A token has no spaces or special characters.')
    const response = await fetch('/api', { headers: { Authorization: `Bearer ${bearer}` } }).catch(() => undefined)
    if (!response || response.status >= 500) return onError(unreachable().message)
    if (response.status === 401) return onError('The server did not accept this token.')
    adoptToken(bearer)
    if (location.pathname === '/login') leave()
  }
  return (
    <details className="disclosure">
      <summary>Use a token instead</summary>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault()
          submit()
        }}
      >
        <Field label="Bearer token" type="password" required value={token} onChange={setToken} />
        <Button type="submit">Use this token</Button>
      </form>
    </details>
  )
}

export function Login() {
  const [busy, setBusy] = useState(location.pathname === '/login')
  const [error, setError] = useState('')
  const loggedIn = useStore(session) !== null
  const providers = useLoad(busy ? null : 'providers', loadOptions, { refresh: 30_000 }).data?.providers ?? []
  useEffect(() => {
    if (location.pathname !== '/login') {
      sessionStorage.setItem(returnKey, location.pathname + location.search + location.hash)
      return () => sessionStorage.removeItem(returnKey)
    }
    const run = () =>
      redeem().then(
        () => (session.get() ? leave() : setBusy(false)),
        (cause) => {
          setError(describe(cause))
          setBusy(false)
        },
      )
    run()
    // A new link in the same tab changes only the fragment.
    addEventListener('hashchange', run)
    return () => removeEventListener('hashchange', run)
  }, [])

  return (
    <LoginCard title="Log in to Muster" error={error}>
      {busy ? (
        <Loading lines={2} />
      ) : (
        <>
          {loggedIn && <Button onPress={leave}>Continue with the current session</Button>}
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
          <PasswordForm primary={providers.length === 0} onError={setError} />
          <details className="disclosure">
            <summary>No password, or lost it?</summary>
            <div className="stack">
              <p className="muted">
                Ask an administrator for a new link. If you installed the cluster, run this command on a machine with
                your kubeconfig, and open the link that it prints.
              </p>
              <Command>muster dashboard</Command>
            </div>
          </details>
          <TokenForm onError={setError} />
        </>
      )}
    </LoginCard>
  )
}
