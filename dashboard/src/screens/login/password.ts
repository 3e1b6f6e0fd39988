import type { session } from '../../api/messages'
import { callAnonymously } from '../../api/session'
import { Store } from '../../lib/store'

const key = 'muster.unsaved'

/** A new password. The server cannot return it again, so this tab keeps it until the user says that it is saved. */
export const unsaved = new Store<session.Password | null>(JSON.parse(sessionStorage.getItem(key) ?? 'null'))

export function keepUnsaved(password: session.Password | null | undefined) {
  if (password) sessionStorage.setItem(key, JSON.stringify(password))
  else sessionStorage.removeItem(key)
  unsaved.set(password ?? null)
}

/** Exchanges an invitation for a password. */
export async function acceptInvitation(code: string) {
  const response: session.AcceptInvitationResponse = await (await callAnonymously('AcceptInvitation', { code })).json()
  keepUnsaved(response.password)
}

/** Asks a browser with the Credential Management API to save a password. Other browsers detect the form's submission. */
export function offerToSave({ user, token }: session.Password) {
  const { PasswordCredential } = window as { PasswordCredential?: new (data: object) => Credential }
  // The banner remains as a way to copy the password.
  if (PasswordCredential)
    navigator.credentials.store(new PasswordCredential({ id: user, password: token })).catch(() => {})
}
