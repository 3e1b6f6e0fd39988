import { useState } from 'react'
import { toApiError } from '../api/errors'
import { undos } from '../api/history'
import { rpc } from '../api/http'
import type { undo } from '../api/messages'
import type { Ref } from '../api/objects'
import { useLoad } from '../api/remote'
import { count } from '../lib/format'
import { Dialog, openDialog } from '../ui/Dialog'
import { Failure, Loading, Notice } from '../ui/States'
import { toast } from '../ui/Toasts'
import { DiffLines } from './Diff'
import { RollBackNotice } from './RollBackNotice'

const method = 'muster.edit.v1.EditService/Undo'
const stepLimit = 50
const verbs = {
  ACTION_UNSPECIFIED: 'Change',
  ACTION_CREATE: 'Restore',
  ACTION_UPDATE: 'Revert',
  ACTION_DELETE: 'Delete',
}

interface UndoDialogProps {
  /** The namespace whose history is read. Empty needs a cluster-wide permission. */
  namespace: string
  /** The change. Without it, the latest change of object, or else the user's latest change. */
  id?: string
  /** Limits the undo to one object. */
  object?: undo.Selector
  /** The application that has deployed the objects. */
  application?: Ref
  onDone?(): void
}

function Step({ step }: { step: undo.Step }) {
  const title = `${verbs[step.action]} ${step.object}${step.namespace && ` in ${step.namespace}`}`
  if (!step.diff) return <strong>{title}</strong>
  const lines = step.diff.replace(/\n$/, '').split('\n')
  return <DiffLines title={title} lines={lines.map((line) => (line.startsWith('@@') ? '…' : line))} />
}

/** Previews an undo, and commits exactly what it has shown. */
export function UndoDialog({ namespace, id, object, application, onDone }: UndoDialogProps) {
  // A large undo takes several transactions, each with a preview. Only an ID still names the change after the first.
  const change = { namespace, id, object: object && { resource: object.resource, name: object.name }, partial: !!id }
  const [round, setRound] = useState(0)
  const { data, error, reload } = useLoad([change, round], (signal) => rpc(method, { change }, signal))
  const run = async () => {
    await rpc(method, { change, confirm: data?.digest }).catch((cause) => {
      if (toApiError(cause).code !== 409) throw cause
      setRound(round + 1)
      throw new Error('The objects have changed since the preview. Review the new preview.')
    })
    undos.set(undos.get() + 1)
    if (data?.remaining) return openDialog(<UndoDialog key={data.digest} {...{ namespace, id, object, onDone }} />)
    toast('The change was undone.')
    onDone?.()
  }
  const danger = data?.steps.some((step) => step.action === 'ACTION_DELETE')
  return (
    <Dialog
      title={id ? `Undo change ${id}` : 'Undo the latest change'}
      wide
      action={{ label: 'Undo', run, danger, disabled: !data?.steps.length }}
    >
      <RollBackNotice application={application} />
      {!data ? (
        !error ? (
          <Loading />
        ) : error.code === 403 || error.temporary ? (
          <Failure error={error} retry={reload} />
        ) : (
          <Notice tone="warn">
            <strong>This change cannot be undone.</strong> {error.message}
          </Notice>
        )
      ) : (
        <>
          <p className="muted">
            {data.steps.length === 0
              ? 'There is nothing to undo.'
              : `This changes ${count(data.steps.length, 'object')} in one transaction.`}
            {data.remaining > 0 && ` You will then see a preview for ${count(data.remaining, 'more object')}.`}
          </p>
          {data.notes.map(({ missing, namespace, object, message }) => (
            <Notice key={`${namespace}/${object}/${message}`} tone="warn">
              {object && <strong>{missing ? `${object} cannot be restored: ` : `${object}: `}</strong>}
              {message}
            </Notice>
          ))}
          {data.steps.map((step, i) => (
            <Step key={`${step.namespace}/${step.object}`} step={i < stepLimit ? step : { ...step, diff: '' }} />
          ))}
        </>
      )}
    </Dialog>
  )
}
