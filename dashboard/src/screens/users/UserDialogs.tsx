import { useState } from 'react'
import { account } from '../../api/account'
import { toApiError } from '../../api/errors'
import { rpc } from '../../api/http'
import type { session } from '../../api/messages'
import { formatDateTime, sentence } from '../../lib/format'
import { useStore } from '../../lib/store'
import { Button, CopyButton } from '../../ui/Button'
import { closeDialog, Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { RoleFields } from './RoleFields'
import { byRole, toChoice, toGrants } from './roles'

export interface UserProps {
  user: session.User
  reload(): void
}

const useIsSelf = (user: session.User) => useStore(account)?.name === user.name

function LinkDialog({ name, invitation }: { name: string; invitation?: session.Invitation }) {
  const link = `${location.origin}/invitation#${invitation?.code}`
  return (
    <Dialog title={`Link for ${name}`}>
      <p>
        Send this link to {name} over a private channel. Anyone who has the link can become this user. It works once,
        until {formatDateTime(invitation?.expires ?? 0)}, and is not shown again.
      </p>
      <div className="command">
        <code>{link}</code>
        <CopyButton text={link} label="Copy the link" />
      </div>
      {/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname) && (
        <Notice tone="warn">
          Only this machine can reach {location.hostname}. Replace it in the link with an address at which {name}{' '}
          reaches the dashboard.
        </Notice>
      )}
      <div className="row">
        <span className="grow" />
        <Button variant="primary" onPress={closeDialog}>
          Done
        </Button>
      </div>
    </Dialog>
  )
}

export function InviteDialog({ reload }: Pick<UserProps, 'reload'>) {
  const [name, setName] = useState('')
  const [choice, setChoice] = useState(toChoice([]))
  const roles = toGrants(choice)
  const run = async () => {
    const { invitation } = await rpc('muster.session.v1.UserService/InviteUser', { name: name.trim(), roles })
      .catch((cause) => {
        const error = toApiError(cause)
        error.message = sentence(error.message)
        throw error
      })
      .finally(reload)
    openDialog(<LinkDialog name={name.trim()} invitation={invitation} />)
  }
  return (
    <Dialog
      title="Invite a user"
      action={{ label: 'Create the link', run, disabled: !name.trim() || roles.length === 0 }}
    >
      <Field
        label="User name"
        hint="A name or an email address. Muster sends no email."
        autoFocus
        maxLength={100}
        value={name}
        onChange={setName}
      />
      <RoleFields value={choice} onChange={setChoice} />
    </Dialog>
  )
}

export function RoleDialog({ user, reload }: UserProps) {
  const self = useIsSelf(user)
  const [choice, setChoice] = useState(toChoice(user.roles))
  const roles = toGrants(choice)
  const standard = byRole(user.roles.filter(({ custom }) => !custom)).map(([role]) => role)
  const kept = [
    ...byRole(user.roles.filter(({ custom }) => custom)).map(([role]) => `the role ${role}`),
    ...user.groups.map((group) => `the group ${group}`),
  ]
  const run = async () => {
    await rpc('muster.session.v1.UserService/SetRoles', { name: user.name, roles, confirmSelf: self })
    if (self) return location.reload() // The permissions of all buttons may have changed.
    toast(`${user.name} now has the role ${choice.role}.`)
    reload()
  }
  return (
    <Dialog
      title={`Change the role of ${user.name}`}
      confirmText={self ? user.name : ''}
      action={{ label: 'Change role', run, disabled: roles.length === 0 }}
    >
      {self && <Notice tone="warn">This is you. With a smaller role, you may be unable to undo the change.</Notice>}
      <RoleFields value={choice} onChange={setChoice} />
      {standard.length > 1 && <Notice>This replaces the roles {standard.join(' and ')}.</Notice>}
      {kept.length > 0 && <Notice>The user keeps the permissions of {kept.join(' and ')}.</Notice>}
    </Dialog>
  )
}

export function NewLinkDialog({ user, reload }: UserProps) {
  const run = async () => {
    const { invitation } = await rpc('muster.session.v1.UserService/ReinviteUser', { name: user.name })
    reload()
    openDialog(<LinkDialog name={user.name} invitation={invitation} />)
  }
  return (
    <Dialog title={`New link for ${user.name}`} action={{ label: 'Create the link', run }}>
      <p>
        The link gives {user.name} a password that is valid for a year. The roles stay as they are.
        {user.hasInvitation && ' The previous link stops working now.'}
        {user.state === 'USER_STATE_ACTIVE' &&
          ' The current password, its sessions and any token in a kubeconfig end when the link is used.'}
      </p>
      {user.groups.length > 0 && (
        <Notice tone="warn">
          A password has no groups, so {user.name} loses the permissions of {user.groups.join(' and ')}. Check that the
          user has a role.
        </Notice>
      )}
    </Dialog>
  )
}

export function RemoveDialog({ user, reload }: UserProps) {
  const self = useIsSelf(user)
  const run = async () => {
    await rpc('muster.session.v1.UserService/RemoveUser', { name: user.name, confirmSelf: self })
    toast(`${user.name} was removed.`)
    reload()
  }
  return (
    <Dialog
      title={`Remove ${user.name}?`}
      confirmText={self ? user.name : ''}
      action={{ label: 'Remove', run, danger: true }}
    >
      {self && <Notice tone="warn">This is you. You are logged out, and your password stops working.</Notice>}
      <p>
        This takes away all roles of {user.name}, and ends the user's password, tokens, sessions, open terminals and
        unused links, also the links that the user created for others. Applications keep running.
      </p>
      <p className="muted">
        It cannot end a client certificate or a login with OIDC, which keep the permissions of their groups. Secrets and
        service account tokens that the user has copied also stay valid.
      </p>
    </Dialog>
  )
}
