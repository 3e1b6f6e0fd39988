import { Archive, Camera, Copy, History, Trash2 } from 'lucide-react'
import type { recovery } from '../../api/messages'
import { formatBytes, formatDateTime } from '../../lib/format'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Empty } from '../../ui/States'
import { Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { Gaps } from './Gaps'
import { RestoreDialog } from './Restore'

const sources = {
  SOURCE_UNSPECIFIED: [History, 'Other'],
  SOURCE_SNAPSHOT: [Camera, 'Snapshot'],
  SOURCE_BACKUP: [Archive, 'Backup'],
  SOURCE_TRASH: [Trash2, 'Trash'],
  SOURCE_COPY: [Copy, 'Copy'],
} as const

function Point({ point, exists }: { point: recovery.Point; exists: boolean }) {
  const { source, time, description, bytes, empty, expires, unavailable, denied } = point
  const [Icon, word] = sources[source]
  const size = empty ? 'No files' : Number(bytes) > 0 && formatBytes(Number(bytes))
  const details = [description, size, expires && !unavailable && `Kept until ${formatDateTime(expires)}`]
  return (
    <li>
      <span className="volume-point-icon">
        <Icon />
      </span>
      <div>
        <div className="row wrap">
          <strong>{time ? formatDateTime(time) : 'Unknown time'}</strong>
          <Tag>{word}</Tag>
          <span className="muted small">
            <Age time={time} suffix=" ago" />
          </span>
        </div>
        <div className="muted small">{details.filter(Boolean).join(' · ')}</div>
        {unavailable && <div className="volume-warning small">{unavailable}</div>}
        {denied && <div className="muted small">{denied}</div>}
      </div>
      <Button
        disabled={!!(unavailable || denied)}
        onPress={() => openDialog(<RestoreDialog point={point} exists={exists} />)}
      >
        Restore
      </Button>
    </li>
  )
}

/** The restore points of a PVC. `exists` is false for a deleted PVC. */
export const Timeline = ({ points, gaps, exists }: recovery.ListPointsResponse & { exists: boolean }) => (
  <>
    {points.length === 0 ? (
      <Empty icon={History} title="No restore points">
        Snapshots, backups and deleted data appear here.
      </Empty>
    ) : (
      <ol className="volume-points" aria-label="Restore points">
        {points.map((point) => (
          <Point key={point.id} point={point} exists={exists} />
        ))}
      </ol>
    )}
    <Gaps gaps={gaps} />
  </>
)
