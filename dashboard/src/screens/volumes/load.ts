import type { PersistentVolume, PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import type { backup } from '../../api/messages'
import { latest, selector, useMetrics } from '../../api/metrics'
import { named, useObjects } from '../../api/objects'
import { useAllowed, useUser } from '../../api/permissions'
import { useRpc } from '../../api/remote'
import { describeVolume } from './volumes'

/** Describes PVCs with as much of their PersistentVolumes and backups as the user may see. */
export function useVolumes(claims: PersistentVolumeClaim[]) {
  const mayWatch = useAllowed({ verb: 'watch', resource: 'persistentvolumes' })
  const admin = useUser().data?.groups?.includes('system:masters')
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
