import type { PersistentVolume, PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { HardDrive } from 'lucide-react'
import { Link } from 'wouter'
import type { backup, view } from '../../api/messages'
import { latest, selector, useMetrics } from '../../api/metrics'
import { useObjects } from '../../api/objects'
import { useAllowed, useUser } from '../../api/permissions'
import { useRpc } from '../../api/remote'
import { count, formatBytes, sentence } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { useNamespace, useParameter } from '../../lib/url'
import { SearchField } from '../../ui/Field'
import { Card, Page, SimpleTable } from '../../ui/Page'
import { Empty, Loaded, Notice } from '../../ui/States'
import { Meter, Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { PromoteButton, useReadyHosts } from './Promote'
import { describeVolume, type Volume } from './volumes'
import './volumes.css'

const maxRows = 200

const standbyStyles: Record<Volume['standby']['state'], view.Health> = {
  None: 'HEALTH_INACTIVE',
  Unknown: 'HEALTH_UNSPECIFIED',
  Missing: 'HEALTH_DEGRADED',
  Stale: 'HEALTH_DEGRADED',
  Copying: 'HEALTH_PROGRESSING',
  Current: 'HEALTH_HEALTHY',
  Replicated: 'HEALTH_UNSPECIFIED',
}

const backupStyles: Record<backup.VolumeState, [view.Health, string]> = {
  VOLUME_STATE_UNSPECIFIED: ['HEALTH_UNSPECIFIED', 'Unknown'],
  VOLUME_STATE_PROTECTED: ['HEALTH_HEALTHY', 'Backed up'],
  VOLUME_STATE_PENDING: ['HEALTH_PROGRESSING', 'Pending'],
  VOLUME_STATE_FAILED: ['HEALTH_FAILING', 'Failed'],
  VOLUME_STATE_EXCLUDED: ['HEALTH_INACTIVE', 'Excluded'],
  VOLUME_STATE_UNPROTECTED: ['HEALTH_DEGRADED', 'Not backed up'],
}

const Claim = ({ namespace, name }: Volume) => (
  <Link href={objectLink({ resource: 'persistentvolumeclaims', namespace, name })}>
    <span className="muted">{namespace}/</span>
    {name}
  </Link>
)

function VolumeStatus({ status, lost, deleted, unprotected }: Volume) {
  if (!lost && !deleted && !unprotected) return status
  const text = unprotected ? `${status}, unprotected` : status
  return <Status health={lost ? 'HEALTH_FAILING' : 'HEALTH_DEGRADED'}>{text}</Status>
}

const Usage = ({ used, size }: { used: number | undefined; size: number }) =>
  used === undefined ? (
    '–'
  ) : (
    <span className="volume-usage">
      <Meter label="Used" value={used} total={size} />
      {formatBytes(used)}
    </span>
  )

const Standby = ({ standby: { state, node, time, automatic }, problem }: Volume) => (
  <>
    <Status health={standbyStyles[state]}>{state}</Status>
    <div className="volume-detail muted small">
      {node && `On ${node}${time ? ', ' : ''}`}
      <Age time={time} suffix=" old" />
      {automatic && ', automatic failover'}
      {problem && <div>{sentence(problem)}</div>}
    </div>
  </>
)

/** The page's notice already shows the reason `common`. */
function Backup({ backup, common }: { backup: backup.Volume | undefined; common: string | undefined }) {
  if (!backup) return '–'
  const [health, word] = backupStyles[backup.state]
  return (
    <>
      <Status health={health}>{word}</Status>
      <div className="volume-detail muted small">
        {backup.taken && 'Last backup '}
        <Age time={backup.taken} suffix=" ago" />
        {backup.reason && backup.reason !== common && <div>{sentence(backup.reason)}</div>}
      </div>
    </>
  )
}

function VolumeTable({ claims, namespace }: { claims: PersistentVolumeClaim[]; namespace: string }) {
  const [search, setSearch] = useParameter('q')
  const mayWatch = useAllowed({ verb: 'watch', resource: 'persistentvolumes' })
  const admin = useUser().data?.groups?.includes('system:masters')
  const pvs = useObjects<PersistentVolume>('persistentvolumes', mayWatch ? {} : null)
  const backups = useRpc('muster.backup.v1.BackupService/GetStatus', admin ? { volumes: true } : null, {
    refresh: 10_000,
  })
  const query = `max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_used_bytes{${selector({ namespace })}})`
  const usage = useMetrics([query], { seconds: 60 })

  const pvByName = new Map(pvs.data?.map((pv) => [pv.metadata?.name, pv]))
  const backupByName = new Map<string | undefined, backup.Volume>(backups.data?.volumes.map((v) => [v.name, v]))
  const used = new Map(
    usage.data?.results[0]?.map((s) => [`${s.labels.namespace}/${s.labels.persistentvolumeclaim}`, latest(s)]),
  )
  const key = (v: Volume) => `${v.namespace}/${v.name}`
  const volumes = claims.map((claim) =>
    describeVolume(claim, pvByName.get(claim.spec?.volumeName), backupByName.get(claim.spec?.volumeName), Date.now()),
  )
  const unprotected = volumes.filter((v) => v.unprotected).length
  const deleted = volumes.filter((v) => v.deleted && v.pv?.spec?.persistentVolumeReclaimPolicy !== 'Retain').length
  const readyHosts = useReadyHosts(volumes.some((v) => v.standby.node))
  const inactive = backups.data?.volumesInactive
  const rows = volumes.filter((v) => `${key(v)} ${v.node ?? ''}`.includes(search.trim().toLowerCase()))
  const shown = `${rows.length > maxRows ? `The first ${maxRows} of ` : ''}${count(rows.length, 'volume')}`
  return (
    <>
      {deleted > 0 && (
        <Notice tone="bad">
          {count(deleted, 'volume is', 'volumes are')} being deleted. To keep the data, set the reclaim policy to Retain
          before a pod is replaced. The problems in the overview have the commands.
        </Notice>
      )}
      {(unprotected > 0 || inactive) && (
        <Notice tone="warn">
          {unprotected > 0 &&
            `${count(unprotected, 'volume is', 'volumes are')} unprotected, with neither a backup nor a standby copy. `}
          {inactive && sentence(`volumes are not backed up, because ${inactive}`)}
        </Notice>
      )}
      {(mayWatch === false || admin === false) && (
        <Notice>
          Only administrators can see backups.
          {mayWatch === false && ' Nodes and moves need permission to watch PersistentVolumes.'}
        </Notice>
      )}
      {pvs.error && <Notice tone="warn">Nodes and standbys may be missing: {pvs.error.message}</Notice>}
      {backups.error && <Notice tone="warn">Backups may be missing: {backups.error.message}</Notice>}
      {usage.error && <Notice>Usage is not available: {usage.error.message}</Notice>}
      <Card
        title="PersistentVolumeClaims"
        note={shown}
        actions={<SearchField label="Filter by name or node" value={search} onChange={setSearch} />}
        flush
      >
        <SimpleTable
          label="Volumes"
          rows={rows.slice(0, maxRows)}
          rowKey={key}
          columns={[
            ['Name', (v) => <Claim {...v} />],
            ['Status', (v) => <VolumeStatus {...v} />],
            ['Node', (v) => v.node ?? '–'],
            ['Size', (v) => (v.size ? formatBytes(v.size) : '–')],
            ['Used', (v) => <Usage used={used.get(key(v))} size={v.size} />],
            [
              'Standby',
              (v) => (
                <>
                  <Standby {...v} />
                  <PromoteButton volume={v} readyHosts={readyHosts} />
                </>
              ),
            ],
            ['Backup', (v) => <Backup backup={v.backup} common={inactive} />],
          ]}
        />
      </Card>
    </>
  )
}

export default function Volumes() {
  const namespace = useNamespace()
  const claims = useObjects<PersistentVolumeClaim>('persistentvolumeclaims', { namespace })
  return (
    <Page title="Volumes" description="Persistent volumes, their usage, and how each is protected">
      <Loaded remote={claims}>
        {(data) =>
          data.length > 0 ? (
            <VolumeTable claims={data} namespace={namespace} />
          ) : (
            <Empty icon={HardDrive} title="No volumes yet">
              A PersistentVolumeClaim gives a pod storage that outlives the pod.
            </Empty>
          )
        }
      </Loaded>
    </Page>
  )
}
