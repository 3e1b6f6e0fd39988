import { Archive, CircleCheck, KeyRound } from 'lucide-react'
import { useState } from 'react'
import { toApiError } from '../../api/errors'
import { rpc } from '../../api/http'
import type { backup } from '../../api/messages'
import { useAdministrator } from '../../api/permissions'
import { useRpc } from '../../api/remote'
import { sentence } from '../../lib/format'
import { useParameter } from '../../lib/url'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Card, Page, SimpleTable } from '../../ui/Page'
import { Empty, Loaded, Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { useControlPlane } from '../cluster/controlPlane'
import { Backup, Claim } from '../volumes/Cells'
import { maxRows } from '../volumes/volumes'
import { Destinations } from './Destinations'
import { lacksDestination, outcomeOf } from './outcome'
import { RecoveryKeyDialog } from './RecoveryKey'
import { Setup, Warnings } from './Setup'
import './backups.css'

/** A backup that this page has requested, and what the servers have said of a new destination. */
interface Requested {
  request: string
  stored?: backup.ConfigureResponse
}

function Result({ places, request, stored }: Requested & { places: backup.Place[] }) {
  const outcome = outcomeOf(places, request)
  return (
    <div className="stack" role="status">
      {outcome === 'running' && <Notice>Waiting for the backup. It continues if you leave this page.</Notice>}
      {outcome === 'failed' && <Notice tone="bad">The backup has a problem. Its destination below says why.</Notice>}
      {outcome === 'passed' && (
        <div className="notice backup-passed">
          <CircleCheck />
          The backup is complete, and has passed its test restore.
        </div>
      )}
      {stored?.previous.map((location) => (
        <Notice key={location}>
          The backups in <code>{location}</code> stay there until you delete them.
        </Notice>
      ))}
      <Warnings warnings={stored?.warnings ?? []} />
    </div>
  )
}

function Volumes({ refresh }: { refresh: number }) {
  const everything = { volumes: true, hostPaths: true, check: true }
  const status = useRpc('muster.backup.v1.BackupService/GetStatus', everything, { refresh })
  const isProtected = ({ state }: backup.Volume) => Number(state === 'VOLUME_STATE_PROTECTED')
  const volumes = status.data?.volumes.toSorted((a, b) => isProtected(a) - isProtected(b)) ?? []
  if (volumes.length === 0) return null
  return (
    <Card title="Volumes" note={`${volumes.filter(isProtected).length} of ${volumes.length} backed up`} flush>
      <SimpleTable
        label="Volumes"
        rows={volumes.slice(0, maxRows)}
        rowKey={({ name }) => name}
        columns={[
          ['Name', ({ name, namespace, claim }) => (claim ? <Claim namespace={namespace} name={claim} /> : name)],
          ['Backup', (volume) => <Backup backup={volume} />],
        ]}
      />
    </Card>
  )
}

function Risks({ status, admin, setUp }: { status: backup.GetStatusResponse; admin?: boolean; setUp(): void }) {
  const { keyId, keyFetched, volumesInactive } = status
  if (lacksDestination(status)) {
    const action = (
      <Button variant="primary" onPress={setUp}>
        Set up backups
      </Button>
    )
    return (
      <Card>
        <Empty icon={Archive} title="Your data is not backed up" action={admin && action}>
          Backups stay on the servers’ disks, and omit the data of volumes. An S3 bucket or a network share lets you
          recover from the loss of every machine. {admin === false && 'Ask an administrator to set up backups.'}
        </Empty>
      </Card>
    )
  }
  return (
    <>
      {keyId && !keyFetched && (
        <Notice tone="warn">
          <div className="row wrap backup-risk">
            <span>
              The recovery key is not saved. Without it, you cannot restore a backup after losing the servers.
            </span>
            {admin && <Button onPress={() => openDialog(<RecoveryKeyDialog />)}>Save the recovery key</Button>}
          </div>
        </Notice>
      )}
      {volumesInactive && status.places.length > 0 && (
        <Notice tone="warn">{sentence(`volumes are not backed up, because ${volumesInactive}`)}</Notice>
      )}
    </>
  )
}

const BackUp = ({ run }: { run(): Promise<unknown> }) => (
  <Dialog title="Back up now?" action={{ label: 'Back up', run }}>
    <p>
      Every destination receives a new backup. After that backup passes its test restore, the oldest backups beyond the
      destination’s limit are deleted.
    </p>
  </Dialog>
)

export default function Backups() {
  const { data, ...remote } = useControlPlane()
  const status = data?.backups
  const admin = useAdministrator()
  const [setup, setSetup] = useParameter('setup')
  const [requested, setRequested] = useState<Requested>()
  const settingUp = !!setup && admin
  const backUp = async (stored?: backup.ConfigureResponse) => {
    const { request } = await rpc('muster.backup.v1.BackupService/RequestBackup', {})
    setRequested({ request, stored })
    remote.reload()
  }
  const stored = (result: backup.ConfigureResponse) => {
    setSetup('')
    setRequested(undefined)
    backUp(result).catch((error) =>
      toast(`The destination is saved, but the backup did not start: ${toApiError(error).message}`, 'error'),
    )
  }
  const actions = status && admin && !settingUp && !status.inactive && (
    <>
      <Button icon={KeyRound} onPress={() => openDialog(<RecoveryKeyDialog />)}>
        Recovery key
      </Button>
      {!lacksDestination(status) && <Button onPress={() => setSetup('yes')}>Change destination</Button>}
      <Button onPress={() => openDialog(<BackUp run={backUp} />)}>Back up now</Button>
    </>
  )
  return (
    <Page title="Backups" description="Encrypted copies of the cluster’s objects and volumes" actions={actions}>
      <Loaded remote={{ ...remote, data: status }} lines={4}>
        {(status) =>
          settingUp ? (
            <Setup onCancel={() => setSetup('')} onStored={stored} />
          ) : (
            <>
              {requested && <Result places={status.places} {...requested} />}
              <Risks status={status} admin={admin} setUp={() => setSetup('yes')} />
              <Destinations {...status} />
              {admin && !status.volumesInactive && <Volumes refresh={requested ? 2000 : 10_000} />}
            </>
          )
        }
      </Loaded>
    </Page>
  )
}
