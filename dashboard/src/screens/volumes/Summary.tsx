import type { PersistentVolumeClaim, Pod } from 'kubernetes-types/core/v1'
import { Link } from 'wouter'
import { query } from '../../api/http'
import { useObjects } from '../../api/objects'
import { describeDenial, useAllowed } from '../../api/permissions'
import { formatBytes } from '../../lib/format'
import { detailsLink, objectLink } from '../../lib/links'
import { ButtonLink } from '../../ui/Button'
import { Card, Facts } from '../../ui/Page'
import { lacksDestination } from '../backups/outcome'
import { Backup, Standby, Usage } from './Cells'
import { useUsage, type useVolumes } from './load'
import { PromoteButton, useReadyHosts } from './Promote'
import { type ClaimName, keyOf, type Volume } from './volumes'

function Users({ namespace, name, project }: ClaimName & { project?: string }) {
  const permission = { verb: 'watch', resource: 'pods', namespace }
  const allowed = useAllowed(permission)
  const pods = useObjects<Pod>('pods', allowed ? { namespace } : null).data
  if (allowed === false) return <span className="muted">{describeDenial(permission)}</span>
  const users = pods?.filter(({ spec }) => spec?.volumes?.some((v) => v.persistentVolumeClaim?.claimName === name))
  const deployLink = `/deploy${query({ mode: 'compose', namespace, name: project, update: 'yes' })}`
  if (users?.length === 0)
    return (
      <>
        No pod.{' '}
        {project && (
          <Link className="volume-link" href={deployLink}>
            Deploy the project again
          </Link>
        )}
      </>
    )
  return users?.map(({ metadata }) => (
    <div key={metadata?.name}>
      <Link href={objectLink({ resource: 'pods', namespace, name: metadata?.name ?? '' })}>{metadata?.name}</Link>
    </div>
  ))
}

export function Details({ volume, claim }: { volume: Volume; claim: PersistentVolumeClaim }) {
  const { namespace, name, size, node } = volume
  const used = useUsage(namespace).used.get(keyOf(volume))
  const labels = claim.metadata?.labels ?? {}
  const project =
    labels['app.kubernetes.io/managed-by'] === 'muster-compose' ? labels['app.kubernetes.io/part-of'] : undefined
  return (
    <Card
      title="Details"
      actions={
        <ButtonLink variant="quiet" href={detailsLink({ resource: 'persistentvolumeclaims', namespace, name })}>
          All fields
        </ButtonLink>
      }
    >
      <Facts
        facts={[
          ['Size', size > 0 && formatBytes(size)],
          ['Used', used !== undefined && <Usage used={used} size={size} />],
          ['Node', node],
          ['StorageClass', claim.spec?.storageClassName],
          [
            'Project',
            project && <Link href={objectLink({ resource: 'compose', namespace, name: project })}>{project}</Link>,
          ],
          ['Used by', <Users key="users" namespace={namespace} name={name} project={project} />],
        ]}
      />
    </Card>
  )
}

export function Protection({ volume, admin, mayWatch, backups }: { volume: Volume } & ReturnType<typeof useVolumes>) {
  const readyHosts = useReadyHosts(!!volume.standby.node)
  const hint =
    mayWatch === false
      ? 'To see and promote a standby, you need access to PersistentVolumes.'
      : volume.standby.node && !volume.problem && 'You can promote the standby if the node fails.'
  const standby = (
    <>
      <Standby {...volume} />
      <div className="muted small">{hint}</div>
    </>
  )
  const unknown = admin === false ? 'Only administrators can see backups.' : backups.error?.message
  const common = backups.data && lacksDestination(backups.data) ? backups.data.volumesInactive : undefined
  const backup = unknown ? <span className="muted">{unknown}</span> : <Backup backup={volume.backup} common={common} />
  return (
    <Card
      title="Protection"
      actions={
        <>
          {common && <ButtonLink href="/backups?setup=yes">Set up backups</ButtonLink>}
          <PromoteButton volume={volume} readyHosts={readyHosts} />
        </>
      }
    >
      <Facts
        facts={[
          ['Backup', backup],
          ['Standby', standby],
        ]}
      />
    </Card>
  )
}
