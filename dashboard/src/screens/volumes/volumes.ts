import type { PersistentVolume, PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import type { backup } from '../../api/messages'
import { parseQuantity } from '../../lib/format'

/** The annotation muster.io/placement. See internal/model/localvolume. */
export interface Placement {
  epoch?: number
  term?: number
  standby?: string
  group?: string
  armed?: boolean
  move?: { to: string; stopping?: boolean }
  former?: { node: string; diverged?: boolean }[]
  problem?: string
  /** Classifies the problem. */
  reason?: string
}

export const annotation = (pv: PersistentVolume | undefined, name: string) =>
  pv?.metadata?.annotations?.[`muster.io/${name}`]

export function placementOf(pv: PersistentVolume | undefined): Placement {
  try {
    return JSON.parse(annotation(pv, 'placement') ?? '{}') ?? {}
  } catch {
    return {}
  }
}

/** The hostname label of a local volume's node. */
export const hostOf = (pv: PersistentVolume | undefined) =>
  pv?.spec?.csi?.driver === 'local.muster.io'
    ? pv.spec.nodeAffinity?.required?.nodeSelectorTerms
        .flatMap((term) => term.matchExpressions ?? [])
        .find(({ key }) => key === 'kubernetes.io/hostname')?.values?.[0]
    : undefined

const units: Record<string, number> = { h: 3600, m: 60, s: 1, ms: 1e-3 }

function seconds(duration = '') {
  const parts = [...duration.matchAll(/([\d.]+)([^\d.]+)/g)]
  return parts.reduce((sum, [, n, unit = '']) => sum + Number(n) * (units[unit] ?? 0), 0)
}

/** The age in seconds at which a copy is stale, as in localvolume.StaleAfter. */
function staleAfter(pv: PersistentVolume) {
  const interval = seconds(annotation(pv, 'standby-interval')) || 60
  return 2 * Math.max(interval, seconds(annotation(pv, 'standby-lengthened'))) + 180
}

/** Names a PVC, which need not exist. */
export interface ClaimName {
  namespace: string
  name: string
}

export const keyOf = ({ namespace, name }: ClaimName) => `${namespace}/${name}`

/** Limits the rows of a table of volumes. */
export const maxRows = 200

export interface Volume extends ClaimName {
  status: string
  node?: string
  size: number
  standby: {
    /** Replicated and Unknown are for users who cannot read the PersistentVolume. */
    state: 'None' | 'Missing' | 'Copying' | 'Current' | 'Stale' | 'Replicated' | 'Unknown'
    node?: string
    time?: string
    automatic: boolean
  }
  backup?: backup.Volume
  problem?: string
  pv?: PersistentVolume
  /** Whether the volume's node has reported that the data is gone. */
  lost: boolean
  /** Whether the PVC or its PersistentVolume was deleted. */
  deleted: boolean
  /** Whether the local volume is known to have neither a backup nor a standby copy. */
  unprotected: boolean
}

function standbyState(pv: PersistentVolume, time: string | undefined, now: number): Volume['standby']['state'] {
  if (!placementOf(pv).standby) return hostOf(pv) && annotation(pv, 'standby') === 'true' ? 'Missing' : 'None'
  if (!time) return 'Copying'
  return now - Date.parse(time) > staleAfter(pv) * 1000 ? 'Stale' : 'Current'
}

export function describeVolume(
  { metadata, spec, status }: PersistentVolumeClaim,
  pv: PersistentVolume | undefined,
  backup: backup.Volume | undefined,
  now: number,
): Volume {
  const { standby: node, armed, term = 0, move, problem } = placementOf(pv)
  const copy = status?.conditions?.find((c) => c.type === 'muster.io/Standby' && c.status === 'True')
  const time = pv && !node ? undefined : copy?.lastProbeTime
  const state = pv ? standbyState(pv, time, now) : time ? 'Replicated' : spec?.volumeName ? 'Unknown' : 'None'
  const lost = !annotation(pv, 'data-source') && annotation(pv, 'data-lost')
  const deleted = !!(metadata?.deletionTimestamp ?? pv?.metadata?.deletionTimestamp)
  const activity =
    (annotation(pv, 'data-source') && 'Waiting for data') ||
    (annotation(pv, 'promote') && 'Promoting') ||
    (lost && 'Data lost') ||
    (move && `Moving to ${move.to}`) ||
    (deleted && 'Terminating')
  return {
    namespace: metadata?.namespace ?? '',
    name: metadata?.name ?? '',
    status: activity || status?.phase || 'Pending',
    node: hostOf(pv),
    size: parseQuantity(status?.capacity?.storage ?? spec?.resources?.requests?.storage),
    standby: { state, node, time, automatic: !!armed && annotation(pv, 'disarmed') !== `${term}` },
    backup,
    problem: lost ? [`Node ${hostOf(pv)} has lost the data: ${lost}`, problem].filter(Boolean).join('. ') : problem,
    pv,
    lost: !!lost,
    deleted,
    unprotected: !!hostOf(pv) && !!backup && !backup.taken && !time,
  }
}

/** Requests a promotion. Only the plain epoch confirms that the volume's node is powered off. */
export function promotionPatch(pv: PersistentVolume | undefined, nodeReady: boolean) {
  const request = `${nodeReady ? 'lost-' : ''}${placementOf(pv).epoch ?? 0}`
  return { metadata: { resourceVersion: pv?.metadata?.resourceVersion, annotations: { 'muster.io/promote': request } } }
}
