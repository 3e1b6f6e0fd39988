import { useState } from 'react'
import type { project, recovery } from '../../api/messages'
import { useLoad } from '../../api/remote'
import { useSettled } from '../../lib/url'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { Loaded, Loading } from '../../ui/States'
import { Rejection, Warnings } from '../projects/actions/RunReport'
import { restoreTarget, start } from '../projects/actions/workflow'
import { useMoments } from './load'
import { MomentSummary, Moments } from './Moments'
import { performRestore } from './RestoreProgress'

const modes = [
  [false, 'In place', 'Returns to the state of that time.'],
  [true, 'Into a copy', 'Puts only the data into new volumes, which you can download or mount.'],
] as const

const Mode = ({ asCopy, onChange }: { asCopy: boolean; onChange(asCopy: boolean): void }) => (
  <fieldset className="restore-modes" aria-label="Destination">
    {modes.map(([value, title, hint]) => (
      <label key={title}>
        <input type="radio" name="destination" checked={value === asCopy} onChange={() => onChange(value)} />
        <span>
          <strong>{title}</strong> <span className="muted small">{hint}</span>
        </span>
      </label>
    ))}
  </fieldset>
)

function Step({ step }: { step: string }) {
  const [first, ...details] = step.split('\n')
  return (
    <li>
      {first}
      {details.length > 0 && <p className="run-text muted small">{details.join('\n')}</p>}
    </li>
  )
}

const Steps = ({ steps }: project.Restore) => (
  <ol className="restore-steps" aria-label="What happens">
    {steps.map((step) => (
      <Step key={step} step={step} />
    ))}
  </ol>
)

function Choice({ target }: { target: recovery.Target }) {
  const remote = useMoments(target)
  return (
    <Dialog title={`Restore ${target.name}`} wide>
      <p>Choose the state that you want back. You see the plan before anything changes.</p>
      <Loaded remote={remote}>
        {(listed) => (
          <div>
            <Moments namespace={target.namespace} listed={listed} onRestore={(id) => openRestore(target, id)} />
          </div>
        )}
      </Loaded>
    </Dialog>
  )
}

/** Shows the dry run of `muster restore`. The server restores only what that dry run has listed. */
function RestoreDialog({ target, moment }: { target: recovery.Target; moment: string }) {
  const [asCopy, setAsCopy] = useState(false)
  const [name, setName] = useState('')
  const settled = useSettled(name)
  const defaultName = `${target.name}-restored`
  const request = { target, moment, copy: asCopy ? settled.trim() || defaultName : '' }
  const plan = useLoad(request, (signal) => start(restoreTarget, request, signal).outcome).data
  const restore = plan?.error ? undefined : plan?.result?.restore
  const confirm = plan?.result?.confirmation?.digest
  // The restore point stays visible while the plan for another destination loads.
  const [known, setKnown] = useState<recovery.Moment>()
  if (restore?.moment && restore.moment !== known) setKnown(restore.moment)
  if (plan && !plan.error && !restore) return <Choice target={target} />
  const run = async () => performRestore({ ...request, moment: known?.id ?? moment, confirm }, openRestore)
  return (
    <Dialog
      title={`Restore ${target.name}`}
      wide
      confirmText={restore?.replaces ? target.name : undefined}
      action={{ label: 'Restore', run, danger: restore?.replaces, disabled: !restore || settled !== name }}
    >
      {known && <MomentSummary moment={known} />}
      {moment && known?.points.length !== 0 && <Mode asCopy={asCopy} onChange={setAsCopy} />}
      {asCopy && <Field label="Name of the copy" value={name} placeholder={defaultName} onChange={setName} />}
      {!plan && <Loading />}
      {plan?.error && <Rejection error={plan.error} />}
      {restore && <Steps {...restore} />}
      {plan && <Warnings run={plan} />}
    </Dialog>
  )
}

/** Without a restore point, a deleted target gets its last state, unless the user must choose. */
export function openRestore(target: recovery.Target, moment = '') {
  openDialog(<RestoreDialog key={moment} target={target} moment={moment} />)
}
