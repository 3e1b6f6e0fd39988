// What the form of an existing Compose project says about the input that it starts from.
import { RefreshCw } from 'lucide-react'
import { useEffect, useEffectEvent, useRef } from 'react'
import type { project, view } from '../../../api/messages'
import { useRpc } from '../../../api/remote'
import { useProject } from '../../../api/views'
import { Button } from '../../../ui/Button'
import { Dialog, openDialog } from '../../../ui/Dialog'
import { Notice } from '../../../ui/States'
import { toast } from '../../../ui/Toasts'
import { Provenance, RevisionChanges } from '../../projects/Revision'
import { type ComposeForm, composeForm } from './composeForm'
import type { Existing, FormState } from './form'
import { mergeForm, sameInput } from './mergeForm'

function OutdatedNotices({ stored: { compose, superseded, drift } }: { stored: project.GetInputResponse }) {
  return (
    <>
      {!compose && (
        <Notice>The cluster has no Compose file for this project. Paste the file, and enter its variables.</Notice>
      )}
      {compose && superseded && (
        <Notice tone="warn">
          The CLI or a Git source has deployed the project since this file was stored. Deploying this file can revert
          those changes.
        </Notice>
      )}
      {drift.length > 0 && (
        <Notice tone="warn">
          <strong>The project has drifted from its last deployment:</strong> {drift.join(', ')}. An update resets this.
          To keep a change, make it in the file too.
        </Notice>
      )}
    </>
  )
}

const RevisionList = ({ revisions }: { revisions: view.Revision[] }) => (
  <ul className="revision-list" aria-label="Newer revisions">
    {revisions.map((revision) => (
      <li key={revision.number}>
        <strong>Revision {revision.number}</strong> (<Provenance revision={revision} />)
        {revision.outcome === 'Failed' && ' failed'}
        {revision.changesTotal > 0 && <RevisionChanges revision={revision} />}
      </li>
    ))}
  </ul>
)

/** Moves the user's edits to the current input. It asks first if they would overwrite a part of that input. */
function load(state: FormState<ComposeForm>, current: project.GetInputResponse) {
  const theirs = current.compose ? composeForm(current) : state.initial
  const { merged, conflicts } = mergeForm(state.initial, state.form, theirs)
  const run = async () => {
    state.rebase(current, merged)
    toast(`The form now starts from revision ${current.revision}${state.dirty ? ', and has your edits' : ''}.`)
  }
  if (conflicts.length === 0) return run()
  openDialog(
    <Dialog title="Your edits overlap with newer changes" action={{ label: 'Keep my version', run }}>
      <p>Both you and a newer revision have changed:</p>
      <ul className="run-list" aria-label="Conflicts">
        {conflicts.map((conflict) => (
          <li key={conflict}>{conflict}</li>
        ))}
      </ul>
      <p>
        The form keeps your version of these, and loads all other changes. Nothing is deployed before your review. To
        start from the current input alone, select Discard afterwards.
      </p>
    </Dialog>,
  )
}

interface Props {
  existing: Existing
  state: FormState<ComposeForm>
  /** The form as the user last deployed it. */
  submitted?: ComposeForm
  /** Whether the server has rejected the form's revision. */
  rejected: boolean
}

export function StoredNotices({ existing: { namespace, name }, state, submitted, rejected }: Props) {
  const { stored, form, initial } = state
  const revisions = useProject({ resource: 'compose', namespace, name }).data?.record?.revisions ?? []
  const newer = revisions.filter(({ number }) => stored && number > stored.revision)
  const stale = rejected || newer.length > 0
  const request = { kind: 'KIND_COMPOSE', namespace, name } as const
  const { data: current, error, reload } = useRpc('muster.project.v1.ProjectService/GetInput', stale ? request : null)
  const version = newer[0] && `${newer[0].number} ${newer[0].outcome}`
  useEffect(() => {
    if (version) reload()
  }, [version, reload])

  // The user's own failed deployment, and its automatic rollback, are revisions too.
  const followOwn = useEffectEvent((current: project.GetInputResponse) => {
    if (!submitted || !current.compose || current.superseded || current.revision === stored?.revision) return
    if ([submitted, initial].some((own) => sameInput(own, composeForm(current)))) state.rebase(current, form)
  })
  useEffect(() => current && followOwn(current), [current])

  const element = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (rejected) element.current?.scrollIntoView({ block: 'nearest' })
  }, [rejected])

  if (!stale) return stored && <OutdatedNotices stored={stored} />
  return (
    <div ref={element} className="deploy-findings">
      <Notice tone="warn">
        <p role="status">
          <strong>The project has changed since you opened this form.</strong> Load the current input before you deploy.
          Your edits are kept.
        </p>
        <RevisionList revisions={newer} />
        {error && <p>The current input cannot be read: {error.message}</p>}
        <Button
          icon={RefreshCw}
          pending={!current && !error}
          onPress={() => (current ? load(state, current) : reload())}
        >
          Load the current input
        </Button>
      </Notice>
    </div>
  )
}
