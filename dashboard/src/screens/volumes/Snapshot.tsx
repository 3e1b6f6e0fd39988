import { Camera } from 'lucide-react'
import { useState } from 'react'
import { rpc } from '../../api/http'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { reloadPoints } from '../restore/load'
import { timeStamp } from './points'
import type { ClaimName } from './volumes'

function SnapshotDialog({ claim }: { claim: ClaimName }) {
  const [name, setName] = useState(timeStamp(new Date()))
  const run = async () => {
    const request = { namespace: claim.namespace, claim: claim.name, set: name.trim() }
    await rpc('muster.project.v1.ProjectService/TakeSnapshot', request)
    reloadPoints()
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

export const SnapshotButton = ({ claim }: { claim: ClaimName }) => (
  <Button
    icon={Camera}
    needs={{ verb: 'create', resource: 'volumesnapshots.snapshot.storage.k8s.io', namespace: claim.namespace }}
    onPress={() => openDialog(<SnapshotDialog claim={claim} />)}
  >
    Take a snapshot
  </Button>
)
