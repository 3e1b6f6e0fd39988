import { Archive } from 'lucide-react'
import type { backup } from '../../api/messages'
import { count, formatBytes, formatDateTime, formatPeriod, sentence } from '../../lib/format'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { Age } from '../../ui/Time'

const shownFiles = 5

function TestRestore({ tried, trialError, volumesFailed }: backup.File) {
  if (trialError) return <Status health="HEALTH_FAILING">Failed: {trialError}</Status>
  if (volumesFailed) {
    return <Status health="HEALTH_DEGRADED">Incomplete: {count(volumesFailed, 'volume')} failed</Status>
  }
  return tried ? <Status health="HEALTH_HEALTHY">Passed</Status> : <Status health="HEALTH_INACTIVE">Not tested</Status>
}

function Destination({ name, every, keep, byAge, next, running, progress, problem, files }: backup.Place) {
  const interval = Number.parseFloat(every ?? '0')
  return (
    <div className="backup-destination">
      <div className="backup-summary">
        <div className="row wrap">
          <code className="grow">{name}</code>
          {running && <Status health="HEALTH_PROGRESSING">Running on {running}</Status>}
        </div>
        <p className="muted small">
          {interval ? `Every ${formatPeriod(interval)}` : 'On request only'} · keeps{' '}
          {byAge ? 'hourly, daily and weekly backups' : count(keep, 'backup')}
          {files.length > shownFiles && ` · the newest ${shownFiles} of ${files.length} are shown`}
          {files.length === 0 && ' · none taken yet'}
          {next && ` · next on ${formatDateTime(next)}`}
        </p>
        {progress && <p className="muted small">{progress}</p>}
        {problem && <Notice tone="bad">{sentence(problem)}</Notice>}
      </div>
      {files.length > 0 && (
        <SimpleTable
          label={`Backups in ${name}`}
          rows={files.slice(0, shownFiles)}
          rowKey={(file) => file.name}
          columns={[
            ['Taken', (file) => <Age time={file.taken} suffix=" ago" />],
            ['Test restore', (file) => <TestRestore {...file} />],
            ['Volumes', (file) => file.volumes || 'None'],
            ['Size', (file) => formatBytes(Number(file.size) + Number(file.volumesSize))],
            ['File', (file) => <span className="muted">{file.name}</span>],
          ]}
        />
      )}
    </div>
  )
}

export const Destinations = ({ inactive, places }: backup.GetStatusResponse) => (
  <Card title={places.length > 1 ? 'Destinations' : 'Destination'} flush>
    {(inactive || places.length === 0) && (
      <Empty icon={Archive} title="Backups are not running">
        {sentence(inactive || 'no server has reported a destination yet')}
      </Empty>
    )}
    {places.map((place) => (
      <Destination key={place.name} {...place} />
    ))}
  </Card>
)
