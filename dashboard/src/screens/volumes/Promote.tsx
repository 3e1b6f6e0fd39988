import type { Node, PersistentVolume } from 'kubernetes-types/core/v1'
import { getObject, patchObject, useObjects } from '../../api/objects'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { placementOf, promotionPatch, type Volume } from './volumes'

const resource = 'persistentvolumes'

const isReady = ({ status }: Node) => !!status?.conditions?.some((c) => c.type === 'Ready' && c.status === 'True')

/** The hostname labels of the Ready nodes, or undefined while they are unknown. */
export function useReadyHosts(enabled: boolean) {
  const nodes = useObjects<Node>('nodes', enabled ? {} : null).data
  return nodes && new Set(nodes.filter(isReady).map((node) => node.metadata?.labels?.['kubernetes.io/hostname']))
}

function PromoteDialog({ volume: { name, node, standby, pv }, ready }: { volume: Volume; ready: boolean }) {
  const { group } = placementOf(pv)
  const all = useObjects<PersistentVolume>(resource, group ? {} : null).data ?? []
  const mates = all.filter((other) => placementOf(other).group === group && other.metadata?.uid !== pv?.metadata?.uid)
  const run = async () => {
    // The controller records the node's failure in the volume, often while this dialog is open.
    const ref = { resource, name: pv?.metadata?.name ?? '' }
    const latest = await getObject<PersistentVolume>(ref)
    const placement = placementOf(latest)
    if (placement.epoch !== placementOf(pv).epoch || placement.standby !== standby.node) {
      throw new Error('The volume or its standby has moved. Close this dialog, and check the volume again.')
    }
    await patchObject(ref, promotionPatch(latest, ready))
    toast(`Requested the promotion of the standby of ${name}.`)
  }
  return (
    <Dialog
      title={`Promote the standby of ${name}?`}
      action={{ label: 'Promote', run, danger: true }}
      confirmText={name}
    >
      <p>
        The volume and its pods move to {standby.node}. Writes after {new Date(standby.time ?? '').toLocaleString()} are
        lost.
      </p>
      {group && (
        <Notice tone="warn">
          The other volumes of its pods are promoted too, and lose their latest writes:{' '}
          {mates.map(({ spec }) => spec?.claimRef?.name).join(', ')}
        </Notice>
      )}
      {!ready && (
        <Notice tone="warn">
          You confirm that node {node} is powered off. If it still runs, two pods may write at the same time.
        </Notice>
      )}
    </Dialog>
  )
}

/** Offers the promotion of a complete standby whose primary has lost its data or its node. */
export function PromoteButton({ volume, readyHosts }: { volume: Volume; readyHosts?: Set<string | undefined> }) {
  const { node, standby, lost, status, pv } = volume
  const ready = !!readyHosts?.has(node)
  if (!readyHosts || !standby.node || !standby.time || status === 'Promoting' || (ready && !lost)) return null
  return (
    <Button
      needs={{ verb: 'patch', resource, name: pv?.metadata?.name }}
      onPress={() => openDialog(<PromoteDialog volume={volume} ready={ready} />)}
    >
      Promote standby
    </Button>
  )
}
