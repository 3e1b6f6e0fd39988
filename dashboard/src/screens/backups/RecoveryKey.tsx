import { Download } from 'lucide-react'
import { useState } from 'react'
import { toApiError } from '../../api/errors'
import { rpc } from '../../api/http'
import { Button } from '../../ui/Button'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { AdminDialog } from '../cluster/AdminDialog'

/** Hands the key's file to the browser, and returns the key's ID. */
async function download() {
  const { file, keyId, clusterId } = await rpc('muster.backup.v1.BackupService/GetKey', {})
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([file], { type: 'application/octet-stream' }))
  link.download = `muster-${clusterId.slice(0, 12)}-recovery.key`
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
  return keyId
}

/** A page cannot see whether the browser has saved a download, so the user confirms that. */
export const confirmKey = (keyId: string) => rpc('muster.backup.v1.BackupService/ConfirmKey', { keyId })

export function KeyDownload({ primary, onDownloaded }: { primary: boolean; onDownloaded(keyId: string): void }) {
  const [pending, setPending] = useState(false)
  const [error, setError] = useState('')
  const press = async () => {
    setPending(true)
    setError('')
    await download().then(onDownloaded, (cause) => setError(toApiError(cause).message))
    setPending(false)
  }
  return (
    <>
      <p>
        Backups are encrypted with the recovery key.{' '}
        <strong>Without it, you cannot restore a backup after losing the servers.</strong> Store it away from the
        servers and the backups, such as in a password manager. Anyone who has the key and a backup can read all
        Secrets.
      </p>
      <div className="row">
        <Button variant={primary ? 'primary' : 'secondary'} icon={Download} pending={pending} onPress={press}>
          Download the key
        </Button>
      </div>
      {error && <Notice tone="bad">{error}</Notice>}
    </>
  )
}

export function RecoveryKeyDialog() {
  const [keyId, setKeyId] = useState('')
  const run = async () => {
    await confirmKey(keyId)
    toast('The recovery key is marked as saved.')
  }
  return (
    <AdminDialog title="Save the recovery key" action={{ label: 'I have stored the key', run, disabled: !keyId }}>
      <KeyDownload primary={!keyId} onDownloaded={setKeyId} />
    </AdminDialog>
  )
}
