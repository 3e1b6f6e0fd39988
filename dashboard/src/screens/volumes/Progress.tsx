import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { rpc } from '../../api/http'
import type { recovery } from '../../api/messages'
import { deleteObject, getObject } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Notice } from '../../ui/States'
import type { ClaimName } from './volumes'

const getProgress = ({ namespace, name: claim }: ClaimName, signal?: AbortSignal) =>
  rpc('muster.recovery.v1.RecoveryService/GetProgress', { namespace, claim }, signal)

/** Follows the restore into a PVC, whichever client has started it. */
export const useProgress = (claim: ClaimName, exists: boolean) =>
  useLoad(exists ? claim : null, (signal) => getProgress(claim, signal), { refresh: 4000 }).data

/** In the later phases, the copy has the replaced data. */
const canDeleteCopy = ({ phase, copy }: recovery.GetProgressResponse) =>
  !!copy && (phase === 'PHASE_COPYING' || phase === 'PHASE_FAILED')

function DeleteCopy({ claim, copy, label }: { claim: ClaimName; copy: string; label: string }) {
  const ref = { resource: 'persistentvolumeclaims', namespace: claim.namespace, name: copy }
  const run = async () => {
    const { metadata } = await getObject<PersistentVolumeClaim>(ref)
    const now = await getProgress(claim)
    if (!canDeleteCopy(now) || now.copy !== copy) throw new Error('The restore can no longer be canceled.')
    await deleteObject(ref, { resourceVersion: metadata?.resourceVersion })
  }
  const dialog = (
    <Dialog title={`${label}?`} action={{ label: 'Delete the copy', run, danger: true }}>
      <p>This deletes PVC {copy}, into which the data is restored first. The volume keeps its present data.</p>
    </Dialog>
  )
  return (
    <Button needs={{ verb: 'delete', ...ref }} onPress={() => openDialog(dialog)}>
      {label}
    </Button>
  )
}

export function Progress({ claim, progress }: { claim: ClaimName; progress: recovery.GetProgressResponse }) {
  const { phase, message, copy } = progress
  if (phase === 'PHASE_IDLE') return null
  const failed = phase === 'PHASE_FAILED'
  return (
    <Notice tone={failed ? 'bad' : 'info'}>
      <div className="row wrap">
        <span className="volume-message" role="status">
          {message}
          {!failed && ' The restore continues if you close this page.'}
        </span>
        {canDeleteCopy(progress) && (
          <DeleteCopy claim={claim} copy={copy} label={failed ? 'Discard the restore' : 'Cancel the restore'} />
        )}
      </div>
    </Notice>
  )
}
