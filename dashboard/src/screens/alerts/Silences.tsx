import { BellOff, BellRing } from 'lucide-react'
import { useState } from 'react'
import { rpc } from '../../api/http'
import type { alerts } from '../../api/messages'
import type { Permission } from '../../api/permissions'
import { count, formatDateTime } from '../../lib/format'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Field, SelectField } from '../../ui/Field'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { parseSelector } from './selector'

export const silencing = (verb: string, namespace: string): Permission => ({
  verb,
  resource: 'silences.muster.io',
  namespace,
})

const durations = [
  ['3600s', '1 hour'],
  ['14400s', '4 hours'],
  ['86400s', '1 day'],
  ['604800s', '1 week'],
  ['2592000s', '30 days'],
] as const

const scopeOf = (namespace: string) => (namespace ? `in the namespace ${namespace}` : 'in the whole cluster')

/** Silences one alert, or without one, the alerts of a namespace. */
export function SilenceDialog(props: { alert?: alerts.Alert; namespace: string; reload(): void }) {
  const { alert, namespace, reload } = props
  const [selector, setSelector] = useState(alert?.id ?? '')
  const [duration, setDuration] = useState<string>(durations[0][0])
  const [comment, setComment] = useState('')
  const run = async () => {
    const request = { namespace, ...(alert ? { alert: selector } : parseSelector(selector)), duration, comment }
    const { matched } = await rpc('muster.alerts.v1.AlertService/AddSilence', request)
    toast(`The silence matches ${count(matched, 'current alert')}.`)
    reload()
  }
  return (
    <Dialog title={alert ? 'Silence an alert' : 'Add a silence'} action={{ label: 'Silence', run }}>
      {alert ? (
        <>
          <p className="alert-text">{alert.title || alert.name}</p>
          <SelectField
            label="Alerts"
            value={selector}
            onChange={setSelector}
            options={[
              [alert.id, 'Only this alert'],
              [alert.name, `Every ${alert.name} alert ${scopeOf(namespace)}`],
            ]}
          />
        </>
      ) : (
        <Field
          label="Alert name or labels"
          placeholder="All alerts"
          hint="Such as CrashLoop name=worker, or node=worker1 before maintenance."
          value={selector}
          onChange={setSelector}
        />
      )}
      <SelectField label="Duration" value={duration} onChange={setDuration} options={durations} />
      <Field label="Comment" hint="Optional. Say why, for your colleagues." value={comment} onChange={setComment} />
      {!selector.trim() && <Notice tone="warn">No alert {scopeOf(namespace)} is sent until the silence ends.</Notice>}
    </Dialog>
  )
}

function describe({ alert, labels }: alerts.Silence, current: alerts.Alert[]) {
  const name = current.find(({ id }) => id === alert)?.title || alert
  const parts = [name, ...Object.entries(labels).map(([key, value]) => `${key}=${value}`)]
  return parts.filter(Boolean).join(', ') || 'All alerts'
}

interface SilencesProps {
  silences: alerts.Silence[]
  alerts: alerts.Alert[]
  namespace: string
  reload(): void
}

export function Silences({ silences, alerts, namespace, reload }: SilencesProps) {
  const add = (
    <Button
      icon={BellOff}
      needs={silencing('create', namespace)}
      onPress={() => openDialog(<SilenceDialog namespace={namespace} reload={reload} />)}
    >
      Add a silence
    </Button>
  )
  const end = (silence: alerts.Silence) => {
    const run = () => rpc('muster.alerts.v1.AlertService/RemoveSilence', { id: silence.id }).then(reload)
    openDialog(
      <Dialog title="End the silence?" action={{ label: 'End the silence', run }}>
        <p className="alert-text">Receivers get messages again about: {describe(silence, alerts)}</p>
      </Dialog>,
    )
  }
  return (
    <Card title="Silences" actions={add} flush>
      {silences.length === 0 ? (
        <Empty icon={BellRing} title="No silences">
          A silence stops messages for a while, such as during maintenance.
        </Empty>
      ) : (
        <SimpleTable
          label="Silences"
          rows={silences}
          rowKey={({ id }) => id}
          columns={[
            ['Alerts', (silence) => <span className="alert-text">{describe(silence, alerts)}</span>],
            ['Namespace', (silence) => silence.namespace || 'All'],
            ['Until', ({ expires }) => expires && formatDateTime(expires)],
            ['Author', ({ author }) => author],
            ['Comment', ({ comment }) => <span className="alert-text muted">{comment}</span>],
            [
              '',
              (silence) => (
                <div className="row alert-actions">
                  <Button needs={silencing('delete', silence.namespace)} onPress={() => end(silence)}>
                    End
                  </Button>
                </div>
              ),
            ],
          ]}
        />
      )}
    </Card>
  )
}
