import { Archive, Camera, CircleArrowUp, History, Trash2, Undo2 } from 'lucide-react'
import type { recovery } from '../../api/messages'
import { useAllowed } from '../../api/permissions'
import { formatDateTime } from '../../lib/format'
import { Button } from '../../ui/Button'
import { Empty } from '../../ui/States'
import { Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { Gaps } from './Gaps'
import { describeData, describeExpiry } from './moments'
import './restore.css'

const occasions = {
  OCCASION_UNSPECIFIED: [History, 'Other'],
  OCCASION_BACKUP: [Archive, 'Backup'],
  OCCASION_SNAPSHOT: [Camera, 'Snapshot'],
  OCCASION_UPDATE: [CircleArrowUp, 'Before an update'],
  OCCASION_DELETION: [Trash2, 'Before a deletion'],
  OCCASION_REPLACEMENT: [Undo2, 'Replaced data'],
  OCCASION_OTHER: [History, 'Other'],
} as const

export const restorePermission = (namespace: string) => ({
  verb: 'create',
  resource: 'persistentvolumeclaims',
  namespace,
})

/** Says when a restore point is from, and what it has. */
export function MomentSummary({ moment }: { moment: recovery.Moment }) {
  const { time, occasion, description, revision, inconsistent, unavailable } = moment
  const details = [description, describeData(moment), describeExpiry(moment)]
  return (
    <div className="restore-summary">
      <div className="row wrap">
        <strong>{time ? formatDateTime(time) : 'Unknown time'}</strong>
        <Tag>{occasions[occasion][1]}</Tag>
        {revision > 0 && <Tag>Revision {revision}</Tag>}
        <span className="muted small">
          <Age time={time} suffix=" ago" />
        </span>
      </div>
      <div className="muted small">{details.filter(Boolean).join(' · ')}</div>
      {inconsistent && <div className="restore-warning small">The volumes are not from one instant.</div>}
      {unavailable && <div className="restore-warning small">{unavailable}</div>}
    </div>
  )
}

interface Props {
  namespace: string
  listed: recovery.ListMomentsResponse
  onRestore(moment: string): void
}

/** The restore points of one target. */
export function Moments({ namespace, listed: { timelines, gaps }, onRestore }: Props) {
  const moments = timelines[0]?.moments ?? []
  // The button names a missing permission, which is no flaw of a restore point.
  const mayRestore = useAllowed(restorePermission(namespace)) !== false
  const item = (moment: recovery.Moment) => {
    const [Icon] = occasions[moment.occasion]
    return (
      <li key={moment.id}>
        <span className="restore-icon">
          <Icon />
        </span>
        <MomentSummary moment={mayRestore ? moment : { ...moment, unavailable: '' }} />
        <Button
          disabled={mayRestore && !!moment.unavailable}
          needs={restorePermission(namespace)}
          onPress={() => onRestore(moment.id)}
        >
          Restore
        </Button>
      </li>
    )
  }
  return (
    <>
      {moments.length === 0 ? (
        <Empty icon={History} title="No restore points">
          Snapshots, backups and deletions create restore points of the data in volumes. So does an update that changes
          an image or a command.
        </Empty>
      ) : (
        <ol className="restore-points" aria-label="Restore points">
          {moments.map(item)}
        </ol>
      )}
      <Gaps gaps={gaps} />
    </>
  )
}
