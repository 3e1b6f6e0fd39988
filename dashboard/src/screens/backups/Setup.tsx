import { Check } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { toApiError } from '../../api/errors'
import type { backup } from '../../api/messages'
import { useRpc } from '../../api/remote'
import { sentence } from '../../lib/format'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Card } from '../../ui/Page'
import { Loaded, Notice } from '../../ui/States'
import { AddReceiver } from '../alerts/AddReceiver'
import { configure } from './configure'
import { DestinationForm } from './DestinationForm'
import { destinationOf, type Form, formOf } from './destination'
import { confirmKey, KeyDownload } from './RecoveryKey'

interface StepProps {
  number: number
  title: string
  current: number
  /** Replaces the content when the step is done. */
  summary?: ReactNode
  children: ReactNode
}

const Step = ({ number, title, current, summary, children }: StepProps) => (
  <li aria-current={number === current ? 'step' : undefined}>
    <span className="backup-step-number">{number < current ? <Check role="img" aria-label="Done" /> : number}</span>
    <h3>{title}</h3>
    {number <= current && <div className="stack">{number === current ? children : summary}</div>}
  </li>
)

/** The last buttons of a step, with the error of its action. */
function Continue(props: { label: string; disabled?: boolean; run(): Promise<unknown>; cancel: ReactNode }) {
  const [pending, setPending] = useState(false)
  const [error, setError] = useState('')
  const press = async () => {
    setPending(true)
    setError('')
    await props.run().catch((cause) => setError(sentence(toApiError(cause).message)))
    setPending(false)
  }
  return (
    <>
      {error && <Notice tone="bad">{error}</Notice>}
      <div className="row wrap">
        <Button variant="primary" disabled={props.disabled} pending={pending} onPress={press}>
          {props.label}
        </Button>
        {props.cancel}
      </div>
    </>
  )
}

function Alerts() {
  const { data, reload } = useRpc('muster.alerts.v1.AlertService/List', {})
  if (!data) return null
  const names = data.receivers.filter(({ type }) => type !== 'heartbeat').map(({ name }) => name)
  if (names.length > 0) return <p>If a backup fails, Muster sends an alert to {names.join(', ')}.</p>
  return (
    <>
      <p>Optionally, add a receiver of alerts, such as an email address or a chat, to learn when a backup fails.</p>
      <div className="row">
        <Button onPress={() => openDialog(<AddReceiver reload={reload} />)}>Add a receiver</Button>
      </div>
    </>
  )
}

export const Warnings = ({ warnings }: { warnings: string[] }) =>
  warnings.map((warning) => (
    <Notice key={warning} tone="warn">
      {sentence(warning)}
    </Notice>
  ))

interface Props {
  onCancel(): void
  onStored(result: backup.ConfigureResponse): void
}

/** The steps of `muster backup setup`. The destination is stored last, so that no backup goes there before its key is saved. */
function Steps({ status, onCancel, onStored }: Props & { status: backup.GetStatusResponse }) {
  const [step, setStep] = useState(1)
  const [form, setForm] = useState(() => formOf(status.destination))
  const [test, setTest] = useState<backup.ConfigureResponse>()
  const [keyId, setKeyId] = useState('')
  const tested = (form: Form, result: backup.ConfigureResponse) => {
    setForm(form)
    setTest(result)
    setStep(2)
  }
  const confirm = async () => {
    if (keyId) await confirmKey(keyId)
    setStep(3)
  }
  const store = async () => onStored(await configure(form, { dryRun: false }))
  const cancel = (
    <Button variant="quiet" onPress={onCancel}>
      Cancel
    </Button>
  )
  const destination = test && (
    <>
      <div className="row wrap">
        <span className="grow muted">
          <code>{destinationOf(form).location}</code> has passed the test on {test.tested.join(', ')}.
        </span>
        <Button onPress={() => setStep(1)}>Change</Button>
      </div>
      <Warnings warnings={test.warnings} />
    </>
  )
  return (
    <ol className="backup-steps">
      <Step number={1} title="Choose a destination" current={step} summary={destination}>
        <DestinationForm initial={form} cancel={cancel} onTested={tested} />
      </Step>
      <Step number={2} title="Save the recovery key" current={step} summary={<span className="muted">Saved.</span>}>
        <KeyDownload primary={!keyId && !status.keyFetched} onDownloaded={setKeyId} />
        <Continue label="I have stored the key" disabled={!keyId && !status.keyFetched} run={confirm} cancel={cancel} />
      </Step>
      <Step number={3} title="Take the first backup" current={step}>
        <Alerts />
        <Continue label="Save and back up" run={store} cancel={cancel} />
      </Step>
    </ol>
  )
}

export function Setup(props: Props) {
  const remote = useRpc('muster.backup.v1.BackupService/GetStatus', { destination: true })
  return (
    <Card title={remote.data?.destination?.location ? 'Change the destination' : 'Set up backups'}>
      <Loaded remote={remote}>{(status) => <Steps status={status} {...props} />}</Loaded>
    </Card>
  )
}
