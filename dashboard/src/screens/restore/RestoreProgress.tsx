import { LoaderCircle, Undo2 } from 'lucide-react'
import { useEffect } from 'react'
import { query } from '../../api/http'
import type { project, recovery } from '../../api/messages'
import { volumeLink } from '../../lib/links'
import { useStore } from '../../lib/store'
import { Button, ButtonLink, Command } from '../../ui/Button'
import { closeDialog, Dialog, openDialog } from '../../ui/Dialog'
import { toast } from '../../ui/Toasts'
import { RunReport, Warnings } from '../projects/actions/RunReport'
import type { Run } from '../projects/actions/run'
import { restoreTarget, start, type Workflow } from '../projects/actions/workflow'
import { reloadPoints } from './load'
import { commandOf } from './moments'

interface Request {
  target: recovery.Target
  moment: string
  copy: string
  confirm: string | undefined
}

/** Shows the plan for a restore point. */
type Review = (target: recovery.Target, moment: string) => void

function headline({ target: { name }, copy }: Request, { finished, error }: Run) {
  const subject = copy ? `a copy of ${name}` : name
  if (error) return `Restoring ${subject} failed`
  return `${finished ? 'Restored' : 'Restoring'} ${subject}`
}

function CopyLink({ request: { target, copy }, restore }: { request: Request; restore: project.Restore }) {
  const single = restore.moment?.points.length === 1
  const href = single ? volumeLink(target.namespace, copy) : `/volumes${query({ ns: target.namespace, q: copy })}`
  return <ButtonLink href={href}>Open the copy</ButtonLink>
}

function Outcome({ request, run, review }: { request: Request; run: Run; review: Review }) {
  const { target, moment, copy } = request
  const restore = run.result?.restore
  const reversal = restore?.replaced && (
    <Button icon={Undo2} onPress={() => review(target, restore.replaced)}>
      Reverse the restore
    </Button>
  )
  if (run.error || !restore) {
    return (
      <>
        {!copy && <p>To try again, review the plan, or run this command:</p>}
        {!copy && <Command>{commandOf(target, moment)}</Command>}
        <div className="row wrap">
          <Button onPress={() => review(target, moment)}>Review the plan again</Button>
          {reversal}
        </div>
      </>
    )
  }
  return (
    <>
      <p role="status">
        <strong>
          {restore.awaitsPod ? 'The restore continues when pods use the volumes.' : 'The restore is complete.'}
        </strong>
        {reversal && ' The replaced state is now a restore point.'}
      </p>
      <div className="row wrap">
        <Button variant="primary" onPress={closeDialog}>
          Done
        </Button>
        {copy && <CopyLink request={request} restore={restore} />}
        {reversal}
      </div>
    </>
  )
}

/** The workflows whose dialogs are open. */
const shown = new Set<Workflow>()

function RestoreProgress({ request, workflow, review }: { request: Request; workflow: Workflow; review: Review }) {
  const run = useStore(workflow.state)
  useEffect(() => {
    shown.add(workflow)
    return () => void shown.delete(workflow)
  }, [workflow])
  return (
    <Dialog title={headline(request, run)} wide>
      {run.finished && !run.error ? <Warnings run={run} /> : <RunReport run={run} />}
      {run.finished ? (
        <Outcome request={request} run={run} review={review} />
      ) : (
        <p className="row muted">
          <LoaderCircle className="spinning" />
          The restore continues if you close this dialog or the page, but not if you log out.
        </p>
      )}
    </Dialog>
  )
}

/** Starts a confirmed restore, and shows its progress in a dialog. */
export function performRestore(request: Request, review: Review) {
  const workflow = start(restoreTarget, request)
  openDialog(<RestoreProgress request={request} workflow={workflow} review={review} />)
  workflow.outcome.then((run) => {
    reloadPoints()
    if (shown.has(workflow)) return
    const problems = run.error ? [run.error.message] : run.warnings
    toast([`${headline(request, run)}.`, ...problems].join(' '), problems.length > 0 ? 'error' : 'done')
  })
}
