import { useState } from 'react'
import { rpc } from '../../api/http'
import type { view } from '../../api/messages'
import { ActionButtons } from '../../objects/ActionButton'
import { useActions } from '../../objects/Problems'
import { Button } from '../../ui/Button'
import { Card } from '../../ui/Page'
import { Prose } from '../../ui/Prose'
import { Tag } from '../../ui/Status'
import { toast } from '../../ui/Toasts'

/** The longest duration of a silence. */
const dismissFor = `${366 * 24 * 3600}s`

function Item({ notice }: { notice: view.Problem }) {
  const [pending, setPending] = useState(false)
  const actions = useActions(notice)
  const namespace = notice.subject?.namespace ?? ''
  const dismiss = async () => {
    setPending(true)
    try {
      await rpc('muster.alerts.v1.AlertService/AddSilence', {
        namespace,
        alert: notice.cause,
        labels: { notice: notice.id },
        duration: dismissFor,
        comment: 'A dismissed notice',
      })
      toast('The notice is hidden for a year. To show it again, end its silence under Alerts.')
    } catch (error) {
      setPending(false)
      toast((error as Error).message, 'error')
    }
  }
  return (
    <li>
      <div className="row wrap">
        <strong>{notice.title}</strong>
        {namespace && <Tag>{namespace}</Tag>}
        <Button variant="quiet" pending={pending} onPress={dismiss}>
          Dismiss
        </Button>
      </div>
      <p className="muted">
        <Prose>{`${notice.explanation} ${notice.nextStep}`}</Prose>
      </p>
      <ActionButtons actions={actions} />
    </li>
  )
}

/** Lists missing protection. It renders nothing without notices. */
export function Notices({ notices = [] }: { notices?: view.Problem[] }) {
  if (notices.length === 0) return null
  return (
    <Card title="Notices" note={notices.length} flush>
      <ul className="overview-notices">
        {notices.map((notice) => (
          <Item key={notice.id} notice={notice} />
        ))}
      </ul>
    </Card>
  )
}
