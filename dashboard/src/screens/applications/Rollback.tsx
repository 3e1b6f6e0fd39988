import { History } from 'lucide-react'
import { useState } from 'react'
import { getObject, patchObject, type Ref, useObject } from '../../api/objects'
import { applicationOf } from '../../objects/application'
import { Diff } from '../../objects/Diff'
import { RollBackNotice } from '../../objects/RollBackNotice'
import { Dialog } from '../../ui/Dialog'
import { Empty, Loaded, Notice } from '../../ui/States'
import { Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { toast } from '../../ui/Toasts'
import { useRevisions } from './related'
import { images, type Workload } from './workload'

interface Props {
  object: Ref
  /** Shown until the current version has loaded. */
  workload?: Workload
  /** The revision that is selected at first. The default is the previous one. */
  revision?: number
}

/** Restores the pod template of an earlier revision, as `kubectl rollout undo` does. */
export default function RollbackDialog({ object, workload: opened = {}, revision }: Props) {
  const workload = useObject<Workload>(object).data ?? opened
  const revisions = useRevisions(workload)
  const [chosen, choose] = useState(revision || undefined)
  const target = revisions.data?.slice(1).find(({ number }) => chosen === undefined || number === chosen)
  const run = async () => {
    await patchObject(object, [
      // The rollback fails if the spec is no longer the one in the diff.
      { op: 'test', path: '/metadata/generation', value: workload.metadata?.generation },
      { op: 'replace', path: '/spec/template', value: target?.template },
    ]).catch(async (cause) => {
      const { metadata } = await getObject(object)
      if (metadata?.generation === workload.metadata?.generation) throw cause
      throw new Error(`${object.name} has just changed. Review the diff again.`)
    })
    toast(`Rolling ${object.name} back to revision ${target?.number}.`)
  }
  const after: Workload = { ...workload, spec: { ...workload.spec, template: target?.template } }
  return (
    <Dialog
      title={`Roll back ${object.name}`}
      wide
      action={{ label: 'Roll back', run, disabled: !target || workload.spec?.paused }}
    >
      {workload.spec?.paused && <Notice tone="warn">The rollout is paused. Resume it first.</Notice>}
      <RollBackNotice application={applicationOf(workload)} />
      <Loaded remote={revisions}>
        {(all) =>
          all.length < 2 ? (
            <Empty icon={History} title="No earlier revision">
              Each change of the pod template creates a revision.
            </Empty>
          ) : (
            <fieldset className="revisions" aria-label="Revisions">
              {all.map(({ number, created, cause, template }, i) => (
                <label key={created + number} className="row">
                  <input
                    type="radio"
                    name="revision"
                    disabled={i === 0}
                    checked={number === target?.number}
                    onChange={() => choose(number)}
                  />
                  <strong>Revision {number}</strong>
                  {i === 0 && <Tag>Current</Tag>}
                  <span className="grow truncate muted">{[images(template), cause].filter(Boolean).join(' · ')}</span>
                  <span className="muted small">
                    <Age time={created} suffix=" old" />
                  </span>
                </label>
              ))}
            </fieldset>
          )
        }
      </Loaded>
      {target && (
        <>
          <Diff title={`Changes to reach revision ${target.number}`} before={workload} after={after} />
          <p className="muted small">
            Only the pod template is restored. ConfigMaps, Secrets and the data in volumes stay as they are.
          </p>
        </>
      )}
    </Dialog>
  )
}
