import { ArchiveRestore, Box, HardDrive } from 'lucide-react'
import { useState } from 'react'
import type { project } from '../../../api/messages'
import { useLoad } from '../../../api/remote'
import { count } from '../../../lib/format'
import { Button } from '../../../ui/Button'
import { Dialog } from '../../../ui/Dialog'
import { Checkbox } from '../../../ui/Field'
import { Loading, Notice } from '../../../ui/States'
import { Status } from '../../../ui/Status'
import { applicationTarget } from '../../restore/moments'
import { openRestore } from '../../restore/RestoreDialog'
import { perform, type Target } from './perform'
import { Rejection, Warnings } from './RunReport'
import type { Run } from './run'
import { act, start } from './workflow'

function Fate({ volume }: { volume: project.Volume }) {
  if (!volume.deleted) return <Status health="HEALTH_HEALTHY">Kept</Status>
  if (volume.trash) return <Status health="HEALTH_DEGRADED">Moved to the trash</Status>
  return <Status health="HEALTH_FAILING">Deleted, not in the trash</Status>
}

const VolumeRow = ({ volume }: { volume: project.Volume }) => (
  <li className="row wrap">
    <HardDrive />
    <span className="grow">
      Volume <strong>{volume.name}</strong>
    </span>
    <Fate volume={volume} />
  </li>
)

function TrashNotices({ volumes }: { volumes: project.Volume[] }) {
  const deleted = volumes.filter((volume) => volume.deleted)
  const unprotected = deleted.filter((volume) => !volume.trash)
  return (
    <>
      {deleted.length > unprotected.length && (
        <Notice>
          The trash keeps the data for seven days by default, or until the node needs the space. You can restore the
          project with its data under Applications.
        </Notice>
      )}
      {unprotected.length > 0 && (
        <Notice tone="warn">
          The trash does not protect {count(unprotected.length, 'volume')}. Without a backup, that data can be lost
          permanently.
        </Notice>
      )}
    </>
  )
}

const Plan = ({ result: { services, volumes } }: { result: project.Result }) => (
  <>
    <ul className="run-list" aria-label="What happens">
      {services.map((service) => (
        <li key={service} className="row wrap">
          <Box />
          <span className="grow">
            Service <strong>{service}</strong>
          </span>
          <Status health="HEALTH_INACTIVE">Removed</Status>
        </li>
      ))}
      {volumes.map((volume) => (
        <VolumeRow key={volume.name} volume={volume} />
      ))}
    </ul>
    <TrashNotices volumes={volumes} />
  </>
)

function Deleted({ run, target }: { run: Run; target: Target }) {
  const volumes = run.result?.volumes ?? []
  return (
    <>
      <ul className="run-list" aria-label="Volumes">
        {volumes.map((volume) => (
          <VolumeRow key={volume.name} volume={volume} />
        ))}
      </ul>
      <TrashNotices volumes={volumes} />
      <Warnings run={run} />
      <div className="row">
        <Button icon={ArchiveRestore} onPress={() => openRestore(applicationTarget(target))}>
          Restore
        </Button>
      </div>
    </>
  )
}

/** Shows the dry run of a deletion. The server deletes only what that dry run has listed. */
export function DeleteDialog({ target }: { target: Target }) {
  const [volumes, setVolumes] = useState(false)
  const [forgetInput, setForgetInput] = useState(false)
  const request = { ...target, action: 'ACTION_DELETE', volumes, forgetInput } as const
  const plan = useLoad(request, (signal) => start(act, request, signal).outcome).data
  const result = plan?.error ? undefined : plan?.result
  const confirm = result?.confirmation?.digest
  const compose = target.kind === 'KIND_COMPOSE'
  const losesData = result?.volumes.some((volume) => volume.deleted)
  const summary = losesData ? (run: Run) => <Deleted run={run} target={target} /> : undefined
  return (
    <Dialog
      title={`Delete the ${compose ? 'project' : 'Git source'} ${target.name}?`}
      wide={!compose}
      confirmText={volumes || forgetInput ? target.name : undefined}
      action={{
        label: 'Delete',
        danger: true,
        disabled: !confirm,
        run: async () => perform({ ...request, confirm }, { summary }),
      }}
    >
      {compose && (
        <>
          <Checkbox checked={volumes} onChange={setVolumes}>
            Also delete the volumes, with their data
          </Checkbox>
          <Checkbox checked={forgetInput} onChange={setForgetInput}>
            Also delete the stored Compose file and variables
          </Checkbox>
        </>
      )}
      {!compose && (
        <Notice tone="warn">
          The source's credentials and variables are deleted permanently. Its services keep running, and you can then
          delete them under Applications.
        </Notice>
      )}
      {!plan && <Loading />}
      {plan?.error && <Rejection error={plan.error} />}
      {result && !confirm && <p>There is nothing to delete.</p>}
      {result && compose && <Plan result={result} />}
      {result && !compose && <p className="run-text">{result.confirmation?.text}</p>}
      {forgetInput && (
        <Notice tone="warn">
          The stored variables cannot be restored. Copy any password that you need for the data of a volume.
        </Notice>
      )}
      {plan && <Warnings run={plan} />}
    </Dialog>
  )
}
