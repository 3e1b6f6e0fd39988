import { Archive } from 'lucide-react'
import { rpc } from '../../api/http'
import type { backup } from '../../api/messages'
import { count, formatBytes, formatDateTime, formatPeriod } from '../../lib/format'
import { Button, Command } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { toast } from '../../ui/Toasts'
import { AdminDialog } from '../cluster/AdminDialog'

const shownFiles = 5

const Configure = () => (
  <Dialog title="Configure backups">
    <p>
      A backup contains all API objects and the cluster’s keys. With a destination, it also includes the data of local
      volumes. To survive the loss of all servers, send backups to an S3 bucket or to a directory on a network share:
    </p>
    <Command>muster backup setup s3://BUCKET/PREFIX --backup-s3-endpoint https://ENDPOINT</Command>
    <p>The command asks for the credentials, tests the destination, saves the recovery key and takes a backup.</p>
  </Dialog>
)

function BackUp({ reload }: { reload(): void }) {
  const run = async () => {
    await rpc('muster.backup.v1.BackupService/RequestBackup', {})
    toast('A backup has been requested.')
    reload()
  }
  return (
    <AdminDialog title="Back up now?" action={{ label: 'Back up', run }}>
      <p>
        Every destination receives a new backup. After that backup passes its test restore, the oldest backups beyond
        the destination’s limit are deleted.
      </p>
    </AdminDialog>
  )
}

function TestRestore({ tried, trialError }: backup.File) {
  if (trialError) return <Status health="HEALTH_FAILING">Failed: {trialError}</Status>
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
          {byAge ? 'recent, daily and weekly backups' : count(keep, 'backup')}
          {files.length > shownFiles && ` · the newest ${shownFiles} of ${files.length} are shown`}
          {files.length === 0 && ' · none taken yet'}
          {next && ` · next on ${formatDateTime(next)}`}
        </p>
        {progress && <p className="muted small">{progress}</p>}
        {problem && <Notice tone="bad">{problem}</Notice>}
      </div>
      {files.length > 0 && (
        <SimpleTable
          label={`Backups in ${name}`}
          rows={files.slice(0, shownFiles)}
          rowKey={(file) => file.name}
          columns={[
            ['Taken', (file) => <Age time={file.taken} suffix=" ago" />],
            ['Test restore', (file) => <TestRestore {...file} />],
            ['Size', (file) => formatBytes(Number(file.size))],
            ['File', (file) => <span className="muted">{file.name}</span>],
          ]}
        />
      )}
    </div>
  )
}

export function Destinations({
  inactive,
  keyId,
  keyFetched,
  places,
  volumesInactive,
  reload,
}: backup.GetStatusResponse & { reload(): void }) {
  const actions = (
    <>
      <Button variant="quiet" onPress={() => openDialog(<Configure />)}>
        Configure
      </Button>
      <Button disabled={!!inactive} onPress={() => openDialog(<BackUp reload={reload} />)}>
        Back up now
      </Button>
    </>
  )
  return (
    <Card title="Backups" actions={actions} flush>
      {keyId && !keyFetched && (
        <Notice tone="warn">
          The recovery key has not been saved. Without it, you cannot restore a backup after losing the servers. Run{' '}
          <code>muster backup key recovery.key</code>, and store the file elsewhere.
        </Notice>
      )}
      {volumesInactive && <Notice tone="warn">Volumes are not backed up, because {volumesInactive}.</Notice>}
      {(inactive || places.length === 0) && (
        <Empty icon={Archive} title="Backups are not running">
          {inactive || 'No server has reported a destination yet.'}
        </Empty>
      )}
      {places.map((place) => (
        <Destination key={place.name} {...place} />
      ))}
    </Card>
  )
}
