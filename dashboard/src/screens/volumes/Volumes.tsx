import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { ArchiveRestore, HardDrive } from 'lucide-react'
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import { useScopes } from '../../api/scopes'
import { count, formatBytes, sentence } from '../../lib/format'
import { useNamespace, useParameter } from '../../lib/url'
import { SearchField } from '../../ui/Field'
import { Card, Page, SimpleTable } from '../../ui/Page'
import { Prose } from '../../ui/Prose'
import { Empty, Loaded, Notice } from '../../ui/States'
import { lacksDestination } from '../backups/outcome'
import { Backup, Claim, Standby, Usage, VolumeStatus } from './Cells'
import { DeletedVolumes } from './Deleted'
import { useClaims, useDeleted, useUsage, useVolumes } from './load'
import { PromoteButton, useReadyHosts } from './Promote'
import { groupByClaim } from './points'
import { keyOf, maxRows, type Volume } from './volumes'

type Column = [heading: string, cell: (volume: Volume) => ReactNode]

function Existing({ claims, namespace }: { claims: PersistentVolumeClaim[]; namespace: string }) {
  const [search, setSearch] = useParameter('q')
  const { volumes, mayWatch, admin, pvs, backups } = useVolumes(claims)
  const { usage, used } = useUsage(namespace)
  const unprotected = volumes.filter((v) => v.unprotected).length
  const deleted = volumes.filter((v) => v.deleted && v.pv?.spec?.persistentVolumeReclaimPolicy !== 'Retain').length
  const readyHosts = useReadyHosts(volumes.some((v) => v.standby.node))
  const inactive = backups.data?.volumesInactive
  const rows = volumes.filter((v) => `${keyOf(v)} ${v.node ?? ''}`.includes(search.trim().toLowerCase()))
  const shown = `${rows.length > maxRows ? `The first ${maxRows} of ` : ''}${count(rows.length, 'volume')}`
  const node: Column = ['Node', (v) => v.node ?? '–']
  const backup: Column = ['Backup', (v) => <Backup backup={v.backup} common={inactive} />]
  return (
    <>
      {deleted > 0 && (
        <Notice tone="bad">
          {count(deleted, 'volume is', 'volumes are')} being deleted. To keep the data, set the reclaim policy to Retain
          before a pod is replaced. The problems in the overview say how.
        </Notice>
      )}
      {(unprotected > 0 || inactive) && (
        <Notice tone="warn">
          {unprotected > 0 &&
            `${count(unprotected, 'volume is', 'volumes are')} unprotected, with neither a backup nor a standby copy. `}
          {backups.data && lacksDestination(backups.data) ? (
            <>
              Backups omit volumes until they have a destination.{' '}
              <Link className="volume-link" href="/backups?setup=yes">
                Set up backups
              </Link>
            </>
          ) : (
            inactive && <Prose>{sentence(`volumes are not backed up, because ${inactive}`)}</Prose>
          )}
        </Notice>
      )}
      {pvs.error && <Notice tone="warn">Nodes and standbys may be missing: {pvs.error.message}</Notice>}
      {backups.error && <Notice tone="warn">Backups may be missing: {backups.error.message}</Notice>}
      {usage.error && usage.error.code !== 403 && <Notice>Usage is not available: {usage.error.message}</Notice>}
      <Card
        title="PersistentVolumeClaims"
        note={shown}
        actions={<SearchField label="Filter by name or node" value={search} onChange={setSearch} />}
        flush
      >
        <SimpleTable<Volume>
          label="Volumes"
          rows={rows.slice(0, maxRows)}
          rowKey={keyOf}
          columns={[
            ['Name', (v) => <Claim {...v} />],
            ['Status', (v) => <VolumeStatus {...v} />],
            ...(mayWatch ? [node] : []),
            ['Size', (v) => (v.size ? formatBytes(v.size) : '–')],
            ['Used', (v) => <Usage used={used.get(keyOf(v))} size={v.size} />],
            [
              'Standby',
              (v) => (
                <>
                  <Standby {...v} />
                  <PromoteButton volume={v} readyHosts={readyHosts} />
                </>
              ),
            ],
            ...(admin ? [backup] : []),
          ]}
        />
      </Card>
    </>
  )
}

export default function Volumes() {
  const namespace = useNamespace()
  const scopes = useScopes('persistentvolumeclaims', namespace)
  const claims = useClaims(scopes.data)
  const deleted = useDeleted(claims.data && scopes.data, claims.data?.length)
  const recoverable = groupByClaim(deleted.data?.points ?? []).length
  return (
    <Page
      title="Volumes"
      description="Persistent volumes, their usage, and how each is protected"
      actions={
        recoverable > 0 && (
          <a className="button secondary" href="#deleted">
            <ArchiveRestore />
            {count(recoverable, 'deleted volume')}
          </a>
        )
      }
    >
      <Loaded remote={scopes.data ? claims : { ...scopes, data: undefined }}>
        {(data) =>
          data.length > 0 ? (
            <Existing claims={data} namespace={namespace} />
          ) : (
            <Empty icon={HardDrive} title={recoverable > 0 ? 'No volumes' : 'No volumes yet'}>
              A PersistentVolumeClaim gives a pod storage that outlives the pod.
            </Empty>
          )
        }
      </Loaded>
      {claims.data && <DeletedVolumes deleted={deleted} />}
    </Page>
  )
}
