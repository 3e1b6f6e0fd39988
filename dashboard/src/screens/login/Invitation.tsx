import { Eye, EyeOff } from 'lucide-react'
import { useState } from 'react'
import { navigate, useLocationProperty } from 'wouter/use-browser-location'
import type { session as messages } from '../../api/messages'
import { useLoad } from '../../api/remote'
import { callAnonymously, login, session } from '../../api/session'
import { useStore } from '../../lib/store'
import { Button, ButtonLink, CopyButton } from '../../ui/Button'
import { Field } from '../../ui/Field'
import { Loading, Notice } from '../../ui/States'
import { Toasts } from '../../ui/Toasts'
import { describe, LoginCard } from './LoginCard'
import { acceptInvitation, offerToSave, unsaved } from './password'

/** Runs one step of a page, and keeps its error. */
function useStep(step: () => Promise<void>) {
  const [pending, setPending] = useState(false)
  const [error, setError] = useState('')
  const run = () => {
    if (pending) return
    setPending(true)
    setError('')
    step().catch((cause) => {
      setError(describe(cause))
      setPending(false)
    })
  }
  return { run, pending, error }
}

const Unusable = ({ error }: { error: string }) => (
  <LoginCard title="This link does not work" error={error}>
    <p className="muted">If you already have your password, log in with it.</p>
    <ButtonLink href="/">Go to the login</ButtonLink>
  </LoginCard>
)

/** Opening a link must not use the invitation, because chat programs load previews. */
function Accept({ code }: { code: string }) {
  const loggedIn = useStore(session) !== null
  const { data, error } = useLoad(
    code,
    async (): Promise<messages.GetInvitationResponse> => (await callAnonymously('GetInvitation', { code })).json(),
  )
  const accept = useStep(async () => {
    await acceptInvitation(code)
    navigate('/invitation', { replace: true })
  })
  if (error && !error.temporary) return <Unusable error={describe(error)} />
  return (
    <LoginCard title="Welcome to Muster" error={accept.error || (error && describe(error))}>
      {data ? (
        <>
          <p>
            <strong>{data.invitedBy}</strong> has invited you to log in as <strong>{data.user}</strong>. The next step
            gives you a password, and works only once.
          </p>
          {data.replaces && (
            <Notice tone="warn">The current password and all tokens of {data.user} stop working.</Notice>
          )}
          {loggedIn && !data.replaces && (
            <Notice>
              This browser is already logged in. If this link is for someone else, send it to them instead.
            </Notice>
          )}
          <Button variant="primary" pending={accept.pending} onPress={accept.run}>
            Accept the invitation
          </Button>
        </>
      ) : (
        <Loading lines={2} />
      )}
    </LoginCard>
  )
}

/** Password managers skip read-only fields. React instead restores these values after any input, also a generated password. */
const ignoreInput = () => {}

function Save({ password }: { password: messages.Password }) {
  const [visible, setVisible] = useState(false)
  const save = useStep(async () => {
    await login({ user: password.user, password: password.token })
    offerToSave(password)
    location.replace('/')
  })
  return (
    <LoginCard title="Save your password" error={save.error}>
      <p className="muted">
        Muster has generated this password, and cannot show it again. Let your password manager save it, or copy it to a
        safe place.
      </p>
      <form
        className="stack"
        method="post"
        onSubmit={(event) => {
          event.preventDefault()
          // An extension may have set the value without an event.
          const field = event.currentTarget.elements.namedItem('password') as HTMLInputElement
          field.value = password.token
          field.type = 'password'
          setVisible(false)
          save.run()
        }}
      >
        <Field label="User name" name="username" autoComplete="username" value={password.user} onChange={ignoreInput} />
        <div className="new-password">
          <Field
            label="Password"
            name="password"
            type={visible ? 'text' : 'password'}
            autoComplete="new-password"
            value={password.token}
            onChange={ignoreInput}
            hint={
              password.expires &&
              `Valid until ${new Date(password.expires).toLocaleDateString(undefined, { dateStyle: 'medium' })}. You can renew it.`
            }
          />
          <Button
            variant="quiet"
            icon={visible ? EyeOff : Eye}
            label={visible ? 'Hide' : 'Show'}
            onPress={() => setVisible(!visible)}
          />
          <CopyButton text={password.token} />
        </div>
        <Button type="submit" variant="primary" pending={save.pending}>
          Save and log in
        </Button>
      </form>
      <Toasts />
    </LoginCard>
  )
}

/** The page of an invitation's link, and of the password that results from it. */
export function Invitation() {
  const code = useLocationProperty(() => location.hash.slice(1))
  const password = useStore(unsaved)
  if (code) return <Accept key={code} code={code} />
  if (password) return <Save password={password} />
  return <Unusable error="The link is incomplete. Open the whole link, including the part after the # sign." />
}
