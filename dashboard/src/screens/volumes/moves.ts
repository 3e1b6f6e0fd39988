import type { PersistentVolume } from 'kubernetes-types/core/v1'
import { toApiError } from '../../api/errors'
import { getObject, listObjects, patchObject } from '../../api/objects'
import { sleep } from '../../api/remote'
import { toast } from '../../ui/Toasts'
import { annotation, hostOf, placementOf } from './volumes'

const resource = 'persistentvolumes'

/** A node's hostname label, which is limited to 63 characters. */
const hostLabel = (node: string) => node.slice(0, 63).replace(/[-.]+$/, '')

export const volumesOn = (node: string) => ({ fieldSelector: `spec.nodeAffinity.hostname=${hostLabel(node)}` })

/** Whether a volume has data to keep, and is not about to be deleted by its node. */
export const movable = ({ metadata, spec, status }: PersistentVolume) =>
  !(metadata?.deletionTimestamp && !metadata.finalizers?.includes('kubernetes.io/pv-protection')) &&
  !(status?.phase === 'Released' && spec?.persistentVolumeReclaimPolicy === 'Delete')

export const volumeTitle = ({ metadata, spec }: PersistentVolume) =>
  spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : `${metadata?.name}`

function progress(pv: PersistentVolume) {
  const placement = placementOf(pv)
  const { move, problem } = placement
  if (placement.reason === 'MoveWaiting') return problem
  if (!move) return 'Waiting for the move to start'
  return move.stopping ? `Stopping its pods, and copying the last writes to ${move.to}` : `Copying to ${move.to}`
}

/** Moves a volume and its group, as `muster volume move` does. Aborting the signal cancels the move. */
async function move(name: string, host: string, report: (text: string) => void, signal: AbortSignal) {
  const request = (to: string | null, resourceVersion?: string) =>
    patchObject({ resource, name }, { metadata: { resourceVersion, annotations: { 'muster.io/move-to': to } } })
  let requested = false
  let attempted = false
  for (; !signal.aborted; await sleep(500, signal)) {
    let pv: PersistentVolume
    try {
      pv = await getObject<PersistentVolume>({ resource, name })
      if (hostOf(pv) === host && !requested && !signal.aborted) {
        attempted = true
        // The precondition keeps a volume that has just moved with its group from moving again.
        await request('*', pv.metadata?.resourceVersion)
        requested = true
        continue
      }
    } catch (error) {
      const { code, temporary } = toApiError(error)
      if (code === 404) return
      if (temporary || code === 409) continue
      throw error
    }
    const placement = placementOf(pv)
    const { former, problem } = placement
    if (hostOf(pv) !== host) {
      if (!former?.some(({ node, diverged }) => node === host && diverged)) return
      throw new Error(`The standby of ${volumeTitle(pv)} was promoted. Recent writes may be only on ${host}.`)
    }
    if (!annotation(pv, 'move-to') && !signal.aborted) {
      const why = placement.reason === 'MoveFailed' ? problem : 'Another client has canceled the move'
      throw new Error(`The volume ${volumeTitle(pv)} stays on this node, so the drain has stopped. ${why}.`)
    }
    report(`Volume ${volumeTitle(pv)}: ${progress(pv)}`)
  }
  if (!attempted) return
  await request(null).catch((error) => toast(`The move of ${name} continues: ${toApiError(error).message}`, 'error'))
}

/** Moves the local volumes of a cordoned node, one at a time. It throws if a volume cannot move. */
export async function moveVolumes(node: string, report: (text: string) => void, signal: AbortSignal) {
  const volumes = (await listObjects<PersistentVolume>(resource, volumesOn(node), signal)).filter(movable)
  for (const [i, pv] of volumes.entries()) {
    const step = (text: string) => report(`${text} (${i + 1} of ${volumes.length})`)
    await move(pv.metadata?.name ?? '', hostLabel(node), step, signal)
  }
}
