import type { PersistentVolume, PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { rpc } from '../../api/http'
import type { backup, recovery } from '../../api/messages'
import { latest, selector, useMetrics } from '../../api/metrics'
import { listObjects, named, useObjects } from '../../api/objects'
import { useAdministrator, useAllowed } from '../../api/permissions'
import { useLoad, useRpc } from '../../api/remote'
import { useListing } from '../restore/load'
import { describeVolume } from './volumes'

/** Follows the PVCs in the namespaces of useScopes. Several namespaces are polled, because each watch needs a stream. */
export function useClaims(scopes: string[] | undefined) {
  const resource = 'persistentvolumeclaims'
  const several = scopes && scopes.length > 1 ? scopes : null
  const watched = useObjects<PersistentVolumeClaim>(resource, scopes && !several ? { namespace: scopes[0] } : null)
  const list = async (signal: AbortSignal) => {
    const lists = several?.map((namespace) => listObjects<PersistentVolumeClaim>(resource, { namespace }, signal))
    return (await Promise.all(lists ?? [])).flat()
  }
  const polled = useLoad(several, list, { refresh: 5000 })
  return several ? polled : watched
}

async function listDeleted(scopes: string[], signal: AbortSignal): Promise<recovery.ListPointsResponse> {
  const list = (namespace: string) =>
    rpc('muster.recovery.v1.RecoveryService/ListPoints', { namespace, deleted: true }, signal)
  const lists = await Promise.all(scopes.map(list))
  const gaps = new Map(lists.flatMap(({ gaps }) => gaps).map((gap) => [gap.message, gap]))
  return { points: lists.flatMap(({ points }) => points), gaps: [...gaps.values()] }
}

/** Lists the restore points of deleted PVCs. */
export const useDeleted = (scopes: string[] | undefined, changed: unknown) =>
  useListing(scopes, (signal) => listDeleted(scopes ?? [], signal), changed)

/** Describes PVCs with as much of their PersistentVolumes and backups as the user may see. */
export function useVolumes(claims: PersistentVolumeClaim[]) {
  const mayWatch = useAllowed({ verb: 'watch', resource: 'persistentvolumes' })
  const admin = useAdministrator()
  const only = claims.length === 1 ? claims[0]?.spec?.volumeName : undefined
  const selection = mayWatch && claims.length > 0 ? { fieldSelector: only && named(only) } : null
  const pvs = useObjects<PersistentVolume>('persistentvolumes', selection)
  const backups = useRpc('muster.backup.v1.BackupService/GetStatus', admin ? { volumes: true } : null, {
    refresh: 10_000,
  })
  const pvByName = new Map(pvs.data?.map((pv) => [pv.metadata?.name, pv]))
  const backupByName = new Map<string | undefined, backup.Volume>(backups.data?.volumes.map((v) => [v.name, v]))
  const volumes = claims.map((claim) =>
    describeVolume(claim, pvByName.get(claim.spec?.volumeName), backupByName.get(claim.spec?.volumeName), Date.now()),
  )
  return { volumes, mayWatch, admin, pvs, backups }
}

/** The bytes that PVCs use, by keyOf. */
export function useUsage(namespace: string) {
  const query = `max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_used_bytes{${selector({ namespace })}})`
  const usage = useMetrics([query], { seconds: 60 })
  const used = new Map(
    usage.data?.results[0]?.map((s) => [`${s.labels.namespace}/${s.labels.persistentvolumeclaim}`, latest(s)]),
  )
  return { usage, used }
}
