import { CircleCheck } from 'lucide-react'
import { Fragment, type ReactNode, useState } from 'react'
import { Link } from 'wouter'
import type { KubeObject } from '../../api/objects'
import type { Remote } from '../../api/remote'
import { useProblems } from '../../api/views'
import { count } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { Diff } from '../../objects/Diff'
import { concerns, ProblemCard } from '../../objects/Problems'
import { isSecret, withoutSecretValues } from '../../objects/secrets'
import { declaredPart } from '../../objects/yaml'
import { Button, Command } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Checkbox } from '../../ui/Field'
import { Prose } from '../../ui/Prose'
import { Loading, Notice } from '../../ui/States'
import type { Change, Outcome } from './apply'
import { titleOf } from './manifests'
import { equal } from './merge'
import { ownerWarning, type Secret } from './objects'
import { UndoButton } from './UndoButton'
import './review.css'

const diffLimit = 100

const differs = ({ before, after }: Change) => !before || !equal(declaredPart(before), declaredPart(after))

function ChangeDiff({ change, showValues }: { change: Change; showValues: boolean }) {
  const { ref, before, after, created } = change
  const isNew = (key: string, value: string) => (before as Secret | undefined)?.data?.[key] !== value
  const mask = (object: KubeObject) => (showValues ? object : withoutSecretValues(object, isNew))
  const title = `${created ? 'Create' : 'Update'} ${titleOf(after)}${ref.namespace ? ` in ${ref.namespace}` : ''}`
  const warning = before && differs(change) && ownerWarning(before)
  return (
    <>
      {warning && <Notice tone="warn">{warning}</Notice>}
      {!created && !before && <Notice>You may not read {titleOf(after)}, so only the result is shown.</Notice>}
      <Diff title={title} before={before && mask(before)} after={mask(after)} />
    </>
  )
}

interface ReviewProps {
  /** The result of the dry run. */
  preview: Remote<Outcome>
  /** The objects that commit also deletes. */
  deleted?: KubeObject[]
  /** The equivalent command, or empty. */
  command: string
  blocked?: boolean
  commit(): Promise<unknown>
  /** Shown above the diffs. */
  children?: ReactNode
}

/** Shows a dry run as diffs, and asks whether to apply it. */
export function Review({ preview: { data, error }, deleted = [], command, blocked, commit, children }: ReviewProps) {
  const [showValues, setShowValues] = useState(false)
  const changed = data ? data.changes.filter(differs).length + deleted.length : 0
  return (
    <Dialog title="Review changes" wide action={{ label: 'Apply', run: commit, disabled: blocked || changed === 0 }}>
      {!data && !error && <Loading />}
      {error && (
        <Notice tone="bad">
          <strong>Nothing was changed.</strong>{' '}
          <span className="lines">
            <Prose>{error.message}</Prose>
          </span>
        </Notice>
      )}
      {data && (
        <p className="muted">
          {changed === 0
            ? 'The cluster already matches your input.'
            : `The dry run succeeded. ${count(changed, 'object')} will change${changed > 1 && deleted.length === 0 ? ' in one transaction' : ''}.`}
        </p>
      )}
      {children}
      {data?.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      {data?.changes.slice(0, diffLimit).map((change, i) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a text may contain an object twice.
        <ChangeDiff key={i} change={change} showValues={showValues} />
      ))}
      {data &&
        deleted.map((object) => <Diff key={titleOf(object)} title={`Delete ${titleOf(object)}`} before={object} />)}
      {data && data.changes.length > diffLimit && (
        <Notice tone="warn">Only the first {diffLimit} objects are shown. Apply also includes the others.</Notice>
      )}
      {data?.changes.some(({ after }) => isSecret(after)) && (
        <Checkbox checked={showValues} onChange={setShowValues}>
          Show Secret values
        </Checkbox>
      )}
      {changed > 0 && command && (
        <div className="field">
          <span className="muted small">Equivalent command</span>
          <Command>{command}</Command>
        </div>
      )}
    </Dialog>
  )
}

/** Reports a transaction, and offers to undo it. */
export function Applied({ outcome: { changes }, onUndone }: { outcome: Outcome; onUndone(): void }) {
  const changed = changes.filter(differs)
  const [first] = changed
  const [namespace = '', ...others] = new Set(changed.map(({ ref }) => ref.namespace))
  const reported = useProblems(others.length > 0 ? '' : namespace).data?.problems
  const problems = reported?.filter((problem) => changed.some(({ ref }) => concerns(problem, ref)))
  return (
    <>
      <div className="applied row" role="status">
        <CircleCheck />
        <p className="grow">
          <strong>Applied.</strong>{' '}
          {changed.slice(0, 6).map(({ ref, after }, i) => (
            <Fragment key={objectLink(ref)}>
              {i > 0 && ', '}
              <Link href={objectLink(ref)}>{titleOf(after)}</Link>
            </Fragment>
          ))}
          {changed.length > 6 && ` and ${changed.length - 6} more`}
        </p>
        {first && (
          <UndoButton
            namespace={others.length > 0 ? '' : namespace}
            object={first.ref}
            version={first.after.metadata?.resourceVersion ?? ''}
            onDone={onUndone}
          />
        )}
      </div>
      <ProblemCard problems={problems} />
    </>
  )
}

export function DiscardButton({ onDiscard }: { onDiscard(): void }) {
  const ask = () =>
    openDialog(
      <Dialog title="Discard your changes?" action={{ label: 'Discard', danger: true, run: async () => onDiscard() }}>
        <p>The changes that you have not applied will be lost.</p>
      </Dialog>,
    )
  return (
    <Button variant="quiet" onPress={ask}>
      Discard
    </Button>
  )
}
