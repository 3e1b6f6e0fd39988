import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { findObject } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { formatBytes } from '../../lib/format'
import { SimpleTable } from '../../ui/Page'
import { Loaded } from '../../ui/States'
import { Backup, Claim, Standby, VolumeStatus } from './Cells'
import { useVolumes } from './load'
import { type ClaimName, keyOf, type Volume } from './volumes'

/** A few volumes and their protection, for a flush Card. */
export function VolumeTable({ claims }: { claims: ClaimName[] }) {
  const refs = claims.map(({ namespace, name }) => ({ resource: 'persistentvolumeclaims', namespace, name }))
  const load = (signal: AbortSignal) => Promise.all(refs.map((ref) => findObject<PersistentVolumeClaim>(ref, signal)))
  const loaded = useLoad(refs, load, { refresh: 5000, keepWhile: true })
  const { volumes, admin, backups } = useVolumes(loaded.data?.filter((claim) => !!claim) ?? [])
  const hidden = <span className="muted">Visible to administrators</span>
  return (
    <Loaded remote={loaded} lines={1}>
      {() => (
        <SimpleTable<Volume>
          label="Volumes"
          rows={volumes}
          rowKey={keyOf}
          columns={[
            ['Name', (v) => <Claim {...v} />],
            ['Status', (v) => <VolumeStatus {...v} />],
            ['Size', (v) => (v.size ? formatBytes(v.size) : '–')],
            ['Standby', (v) => <Standby {...v} />],
            [
              'Backup',
              (v) => (admin === false ? hidden : <Backup backup={v.backup} common={backups.data?.volumesInactive} />),
            ],
          ]}
        />
      )}
    </Loaded>
  )
}
