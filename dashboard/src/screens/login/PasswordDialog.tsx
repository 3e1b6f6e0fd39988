import { useState } from 'react'
import { navigate } from 'wouter/use-browser-location'
import { rpc } from '../../api/http'
import type { session } from '../../api/messages'
import { closeDialog, Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { acceptInvitation, keepUnsaved } from './password'

function showPassword() {
  closeDialog()
  navigate('/invitation')
}

function CreatePassword({ name }: { name: string }) {
  const run = async () => {
    const { invitation } = await rpc('muster.session.v1.UserService/InviteUser', {
      name,
      roles: [{ role: 'cluster-admin', namespace: '', custom: false }],
    })
    await acceptInvitation(invitation?.code ?? '')
    showPassword()
  }
  return (
    <Dialog title="Create a password" action={{ label: 'Create the password', run }}>
      <p>
        Muster generates a password for the user <strong>{name}</strong>, and gives that user the role cluster-admin.
        The password is valid for a year, and you can renew it. Your kubeconfig keeps working.
      </p>
    </Dialog>
  )
}

function RenewPassword({ name }: { name: string }) {
  const [current, setCurrent] = useState('')
  const run = async () => {
    keepUnsaved((await rpc('muster.session.v1.UserService/RenewPassword', { password: current.trim() })).password)
    showPassword()
  }
  return (
    <Dialog title="Renew the password" action={{ label: 'Renew', run, disabled: !current.trim() }}>
      <p>
        You get a new password that is valid for a year. The current password, its sessions and the unused links that
        you created with it end immediately.
      </p>
      <input hidden readOnly name="username" autoComplete="username" value={name} />
      <Field
        label="Current password"
        type="password"
        autoComplete="current-password"
        autoFocus
        value={current}
        onChange={setCurrent}
      />
    </Dialog>
  )
}

/** Opens the dialog in which the user creates a first password, or renews theirs. */
export const openPasswordDialog = ({ name, renewable }: session.GetAccountResponse) =>
  openDialog(renewable ? <RenewPassword name={name} /> : <CreatePassword name={name} />)
