import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { rpc } from '../../api/http'
import type { recovery } from '../../api/messages'
import { deleteObject, getObject } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { useParameter } from '../../lib/url'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Notice } from '../../ui/States'
import type { ClaimName } from './volumes'

/** After the user has started a restore, the parameter `replaces` has the PVC's former PersistentVolume, or this. */
export const noVolume = '-'

/** Follows the restore into a PVC, whichever client has started it. */
export function useProgress({ namespace, name: claim }: ClaimName, exists: boolean) {
  const [replaces] = useParameter('replaces')
  const load = (signal: AbortSignal) =>
    rpc('muster.recovery.v1.RecoveryService/GetProgress', { namespace, claim }, signal)
  return useLoad(exists ? [namespace, claim, replaces] : null, load, { refresh: replaces ? 1000 : 4000 }).data
}

function DeleteCopy({
  namespace,
  copy,
  volume,
  label,
}: {
  namespace: string
  copy: string
  volume: string
  label: string
}) {
  const ref = { resource: 'persistentvolumeclaims', namespace, name: copy }
  const run = async () => {
    const { metadata, spec } = await getObject<PersistentVolumeClaim>(ref)
    if (volume && spec?.volumeName === volume) throw new Error('The data has already been replaced.')
    await deleteObject(ref, { resourceVersion: metadata?.resourceVersion })
  }
  const dialog = (
    <Dialog title={`${label}?`} action={{ label: 'Delete the copy', run, danger: true }}>
      <p>This deletes PVC {copy}, into which the data is restored first. The volume keeps its present data.</p>
      <p>If the data came from the trash, you then find it under the deleted volume {copy}.</p>
    </Dialog>
  )
  return (
    <Button needs={{ verb: 'delete', ...ref }} onPress={() => openDialog(dialog)}>
      {label}
    </Button>
  )
}

export function Progress({ namespace, progress }: { namespace: string; progress: recovery.GetProgressResponse }) {
  const [replaces] = useParameter('replaces')
  const { phase, message, copy, volume } = progress
  if (phase === 'PHASE_IDLE' && !replaces) return null
  const result = (volume || noVolume) === replaces ? 'The restore was canceled.' : 'The restore is complete.'
  const failed = phase === 'PHASE_FAILED'
  return (
    <Notice tone={failed ? 'bad' : 'info'}>
      <div className="row wrap">
        <span className="volume-message" role="status">
          {phase === 'PHASE_IDLE' ? result : message}
          {phase !== 'PHASE_IDLE' && !failed && ' The restore continues if you close this page.'}
        </span>
        {copy && phase !== 'PHASE_RESTARTING' && (
          <DeleteCopy {...{ namespace, copy, volume }} label={failed ? 'Discard the restore' : 'Cancel the restore'} />
        )}
      </div>
    </Notice>
  )
}
