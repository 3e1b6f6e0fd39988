import { Link } from 'wouter'
import type { backup, view } from '../../api/messages'
import { formatBytes, sentence } from '../../lib/format'
import { volumeLink } from '../../lib/links'
import { Prose } from '../../ui/Prose'
import { Meter, Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import type { ClaimName, Volume } from './volumes'
import './volumes.css'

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

export const Claim = ({ namespace, name }: ClaimName) => (
  <Link href={volumeLink(namespace, name)}>
    <span className="muted">{namespace}/</span>
    {name}
  </Link>
)

export function VolumeStatus({ status, lost, deleted, unprotected, variant }: Volume & { variant?: 'badge' }) {
  if (!lost && !deleted && !unprotected)
    return (
      <Status health="HEALTH_UNSPECIFIED" variant={variant}>
        {status}
      </Status>
    )
  const text = unprotected ? `${status}, unprotected` : status
  return (
    <Status health={lost ? 'HEALTH_FAILING' : 'HEALTH_DEGRADED'} variant={variant}>
      {text}
    </Status>
  )
}

export const Usage = ({ used, size }: { used: number | undefined; size: number }) =>
  used === undefined ? (
    '–'
  ) : (
    <span className="volume-usage">
      <Meter label="Used" value={used} total={size} />
      {formatBytes(used)}
    </span>
  )

export const Standby = ({ standby: { state, node, time, automatic }, problem }: Volume) => (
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
export function Backup({ backup, common }: { backup: backup.Volume | undefined; common?: string }) {
  if (!backup) return '–'
  const [health, word] = backupStyles[backup.state]
  return (
    <>
      <Status health={health}>{word}</Status>
      <div className="volume-detail muted small">
        {backup.taken && 'Last backup '}
        <Age time={backup.taken} suffix=" ago" />
        {backup.reason && backup.reason !== common && (
          <div>
            <Prose>{sentence(backup.reason)}</Prose>
          </div>
        )}
      </div>
    </>
  )
}
