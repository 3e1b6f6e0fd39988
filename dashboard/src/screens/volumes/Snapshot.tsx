import { Camera } from 'lucide-react'
import { useState } from 'react'
import { query, request } from '../../api/http'
import { fieldManager } from '../../api/objects'
import { Button, Command } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { timeStamp } from './points'
import type { ClaimName } from './volumes'

const group = 'snapshot.storage.k8s.io'

interface Props {
  claim: ClaimName
  onCreated(): void
}

function SnapshotDialog({ claim, onCreated }: Props) {
  const [name, setName] = useState(`${claim.name}-${timeStamp(new Date())}`)
  const run = async () => {
    const body = {
      apiVersion: `${group}/v1`,
      kind: 'VolumeSnapshot',
      metadata: { name: name.trim() },
      spec: { source: { persistentVolumeClaimName: claim.name } },
    }
    await request(`/apis/${group}/v1/namespaces/${claim.namespace}/volumesnapshots${query({ fieldManager })}`, { body })
    onCreated()
  }
  return (
    <Dialog title={`Take a snapshot of ${claim.name}`} action={{ label: 'Take snapshot', run, disabled: !name.trim() }}>
      <p>
        A snapshot shows the volume at one instant, as after a power cut. The pods may pause for up to 2 seconds. A
        snapshot of a local volume stays on the same disk, so it does not replace a backup.
      </p>
      <Field label="Name" value={name} onChange={setName} />
    </Dialog>
  )
}

const NotInstalled = () => (
  <Dialog title="Snapshots are not enabled">
    <p>An administrator installs the VolumeSnapshot CRDs once for the cluster:</p>
    <Command>muster volume snapshot-api</Command>
  </Dialog>
)

export const SnapshotButton = ({ installed, ...props }: Props & { installed: boolean }) => (
  <Button
    icon={Camera}
    needs={{ verb: 'create', resource: `volumesnapshots.${group}`, namespace: props.claim.namespace }}
    onPress={() => openDialog(installed ? <SnapshotDialog {...props} /> : <NotInstalled />)}
  >
    Take a snapshot
  </Button>
)
