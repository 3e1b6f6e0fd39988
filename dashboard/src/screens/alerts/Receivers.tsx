import { BellOff, Lock, Plus, Send } from 'lucide-react'
import { useState } from 'react'
import { toApiError } from '../../api/errors'
import { rpc } from '../../api/http'
import type { alerts } from '../../api/messages'
import { receiverTypes } from '../../api/receiverTypes'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { toast } from '../../ui/Toasts'
import { AddReceiver, severities } from './AddReceiver'

const managing = { verb: 'create', resource: 'secrets', namespace: 'kube-system' }

export const AddReceiverButton = ({ reload }: { reload(): void }) => (
  <Button variant="primary" icon={Plus} needs={managing} onPress={() => openDialog(<AddReceiver reload={reload} />)}>
    Add a receiver
  </Button>
)

const severityName = (severity: string) => severities.find(([value]) => value === severity)?.[1] ?? severity

function typeName({ type, includeLog }: alerts.Receiver) {
  const name = receiverTypes[type]?.[0] ?? type
  return includeLog ? `${name}, with log lines` : name
}

function State({ receiver: { state, since } }: { receiver: alerts.Receiver }) {
  if (state === 'idle') return <Status health="HEALTH_INACTIVE">No alert sent yet</Status>
  return (
    <Status health={state === 'ok' ? 'HEALTH_HEALTHY' : 'HEALTH_FAILING'}>
      {state === 'ok' ? 'Delivering' : 'Failing'} {since && 'for '}
      <Age time={since} />
    </Status>
  )
}

function Actions({ receiver: { name }, last, reload }: { receiver: alerts.Receiver; last: boolean; reload(): void }) {
  const [pending, setPending] = useState(false)
  const test = async () => {
    setPending(true)
    try {
      await rpc('muster.alerts.v1.AlertService/TestReceiver', { name })
      toast(`${name} has accepted a test message.`)
    } catch (error) {
      openDialog(
        <Dialog title={`The test of ${name} failed`}>
          <Notice tone="bad">{toApiError(error).message}</Notice>
        </Dialog>,
      )
    }
    setPending(false)
  }
  const run = () => rpc('muster.alerts.v1.AlertService/RemoveReceiver', { name }).then(reload)
  const remove = () =>
    openDialog(
      <Dialog title={`Remove the receiver ${name}?`} action={{ label: 'Remove', danger: true, run }}>
        <p>The receiver gets no more messages. To add the receiver again, you need its URL.</p>
        {last && <Notice tone="warn">This is the last receiver. Without a receiver, alerts are off.</Notice>}
      </Dialog>,
    )
  return (
    <div className="row alert-actions">
      <Button icon={Send} needs={managing} pending={pending} onPress={test}>
        Test
      </Button>
      <Button variant="quiet" needs={{ ...managing, verb: 'delete' }} onPress={remove}>
        Remove
      </Button>
    </div>
  )
}

export function Receivers({
  receivers,
  manages,
  reload,
}: {
  receivers: alerts.Receiver[]
  manages: boolean
  reload(): void
}) {
  if (receivers.length === 0) {
    return (
      <Card>
        {manages ? (
          <Empty icon={BellOff} title="No receivers" action={<AddReceiverButton reload={reload} />}>
            A receiver is an email address, a chat channel, a webhook or an Alertmanager.
          </Empty>
        ) : (
          <Empty icon={Lock} title="Administrators manage the receivers">
            You need permission to list and create Secrets in the namespace kube-system.
          </Empty>
        )}
      </Card>
    )
  }
  return (
    <>
      <Card title="Receivers" actions={<AddReceiverButton reload={reload} />} flush>
        <SimpleTable
          label="Receivers"
          rows={receivers}
          rowKey={({ name }) => name}
          columns={[
            ['Name', ({ name }) => <strong>{name}</strong>],
            ['Type', typeName],
            ['State', (receiver) => <State receiver={receiver} />],
            ['Severity', ({ type, severity }) => type !== 'heartbeat' && severityName(severity)],
            ['Namespaces', ({ type, namespaces }) => type !== 'heartbeat' && (namespaces.join(', ') || 'All')],
            ['', (receiver) => <Actions receiver={receiver} last={receivers.length === 1} reload={reload} />],
          ]}
        />
      </Card>
      {manages && !receivers.some(({ type }) => type === 'heartbeat') && (
        <Notice>
          <div className="row wrap">
            <span className="grow">
              A cluster that is down sends no alert. A heartbeat lets a service such as Healthchecks or Uptime Kuma
              notice that.
            </span>
            <Button onPress={() => openDialog(<AddReceiver type="heartbeat" reload={reload} />)}>
              Add a heartbeat
            </Button>
          </div>
        </Notice>
      )}
    </>
  )
}
