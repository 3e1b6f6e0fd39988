import type { ReactNode } from 'react'
import { useLocation } from 'wouter'
import { account } from '../api/account'
import { formatDateTime } from '../lib/format'
import { useStore } from '../lib/store'
import { openPasswordDialog } from '../screens/login/PasswordDialog'
import { keepUnsaved, unsaved } from '../screens/login/password'
import { Button, CopyButton } from '../ui/Button'

/** How long before its expiry a token is mentioned. */
const expiryNotice = 30 * 86400_000

const Banner = ({ text, warn, children }: { text: string; warn?: boolean; children?: ReactNode }) => (
  <section className={`account-banner ${warn ? 'warn' : ''}`} aria-label="Your login">
    <p>{text}</p>
    {children && <div className="row">{children}</div>}
  </section>
)

/** Says what the user must do to be able to log in again. */
export function AccountBanner() {
  const [path] = useLocation()
  const me = useStore(account)
  const password = useStore(unsaved)
  if (!me) return null
  // A page cannot observe whether a password manager has saved a password.
  if (password?.user === me.name) {
    return (
      <Banner text="Is your new password saved? If not, copy it now. It is gone when you log out or close this tab.">
        <CopyButton text={password.token} label="Copy the password" />
        <Button onPress={() => keepUnsaved(null)}>It is saved</Button>
      </Banner>
    )
  }
  if (path !== '/' && path !== '/users') return null
  if (me.needsPassword) {
    return (
      <Banner text="You logged in with a link that works once. With a password, you can log in again without a terminal.">
        <Button onPress={() => openPasswordDialog(me)}>Create a password</Button>
      </Banner>
    )
  }
  if (!me.tokenExpires || Date.parse(me.tokenExpires) - Date.now() > expiryNotice) return null
  const end = formatDateTime(me.tokenExpires)
  if (!me.renewable) return <Banner text={`Your access ends on ${end}. To keep it, ask an administrator for a link.`} />
  return (
    <Banner warn text={`Your password expires on ${end}.`}>
      <Button onPress={() => openPasswordDialog(me)}>Renew the password</Button>
    </Banner>
  )
}
