import { patchObject, type Ref, useObject } from '../../api/objects'
import { Dialog } from '../../ui/Dialog'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { restartAnnotations, stopsForRollout, type Workload } from './workload'

/** Replaces a workload's pods, as `kubectl rollout restart` does. */
export function RestartDialog({ object: ref }: { object: Ref }) {
  const workload = useObject<Workload>(ref).data ?? {}
  const { paused, updateStrategy } = workload.spec ?? {}
  const run = async () => {
    await patchObject(ref, { spec: { template: { metadata: { annotations: restartAnnotations() } } } })
    toast(`Restarting ${ref.name}.`)
  }
  const warning = paused
    ? 'The rollout is paused. Resume it first.'
    : updateStrategy?.type === 'OnDelete'
      ? 'The update strategy is OnDelete, so each pod is replaced only when you delete it.'
      : stopsForRollout(workload) && `${ref.name} is unavailable until its first new pod is ready.`
  return (
    <Dialog title={`Restart ${ref.name}`} action={{ label: 'Restart', run, disabled: paused || !workload.spec }}>
      <p>A rollout replaces all pods with new pods that have the same configuration.</p>
      {warning && <Notice tone="warn">{warning}</Notice>}
    </Dialog>
  )
}
