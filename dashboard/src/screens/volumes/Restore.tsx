import { useState } from 'react'
import { navigate } from 'wouter/use-browser-location'
import { query, rpc } from '../../api/http'
import type { recovery } from '../../api/messages'
import { useRpc } from '../../api/remote'
import { formatDateTime, sentence } from '../../lib/format'
import { volumeLink } from '../../lib/links'
import { useSettled } from '../../lib/url'
import { Dialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { Loading, Notice } from '../../ui/States'
import { noVolume } from './Progress'

const method = 'muster.recovery.v1.RecoveryService/Restore'

const modes = [
  [false, 'Into a copy', 'Creates another volume, which you can download or mount.'],
  [true, 'In place', 'Replaces the data of this volume, and restarts its pods.'],
] as const

const Mode = ({ inPlace, onChange }: { inPlace: boolean; onChange(inPlace: boolean): void }) => (
  <fieldset className="volume-modes" aria-label="Destination">
    {modes.map(([value, title, hint]) => (
      <label key={title}>
        <input type="radio" name="destination" checked={value === inPlace} onChange={() => onChange(value)} />
        <span>
          <strong>{title}</strong> <span className="muted small">{hint}</span>
        </span>
      </label>
    ))}
  </fieldset>
)

const Plan = ({ effects, warnings }: recovery.RestoreResponse) => (
  <>
    <ol className="volume-effects" aria-label="What happens">
      {effects.map((effect) => (
        <li key={effect}>{effect}</li>
      ))}
    </ol>
    {warnings.map((warning) => (
      <Notice key={warning} tone="warn">
        {warning}
      </Notice>
    ))}
  </>
)

/** Shows the server's plan for a restore, and starts the restore. */
export function RestoreDialog({ point, exists }: { point: recovery.Point; exists: boolean }) {
  const { namespace, claim, id, time, description } = point
  const [inPlace, setInPlace] = useState(false)
  const [name, setName] = useState('')
  const [typed, setTyped] = useState('')
  const settled = useSettled(name)
  const request = { namespace, claim, point: id, inPlace, target: inPlace ? '' : settled.trim() }
  const { data: plan, error } = useRpc(method, { ...request, dryRun: true })
  const ready = inPlace ? typed === claim : settled === name
  const run = async () => {
    const { target, replacedVolume } = await rpc(method, { ...request, target: plan?.target })
    const restored = inPlace ? claim : target
    const link = volumeLink(namespace, restored) + query({ replaces: replacedVolume || noVolume })
    navigate(link, { replace: restored === claim })
  }
  return (
    <Dialog
      title={`Restore ${claim}`}
      action={{ label: inPlace ? 'Replace data' : 'Restore', run, danger: inPlace, disabled: !plan || !ready }}
    >
      <div>
        {time && <strong>{formatDateTime(time)}</strong>}
        <p className="muted">{description}</p>
      </div>
      {exists && <Mode inPlace={inPlace} onChange={setInPlace} />}
      {!inPlace && <Field label="Name of the new volume" value={name} placeholder={plan?.target} onChange={setName} />}
      {plan && <Plan {...plan} />}
      {plan && inPlace && <Field label={`Type ${claim} to confirm`} value={typed} onChange={setTyped} />}
      {error && <Notice tone="bad">{sentence(error.message)}</Notice>}
      {!plan && !error && <Loading lines={2} />}
    </Dialog>
  )
}
