import { LoaderCircle } from 'lucide-react'
import { type ReactNode, useEffect } from 'react'
import type { RequestOf } from '../../../api/http'
import type { project } from '../../../api/messages'
import { useStore } from '../../../lib/store'
import { closeDialog, Dialog, openDialog } from '../../../ui/Dialog'
import { toast } from '../../../ui/Toasts'
import { RunReport } from './RunReport'
import { failureOf, type Run } from './run'
import { act, start, type Workflow } from './workflow'

export type Target = Pick<project.ActRequest, 'kind' | 'namespace' | 'name'>

const verbs = {
  ACTION_START: ['Starting', 'Started'],
  ACTION_STOP: ['Stopping', 'Stopped'],
  ACTION_RESTART: ['Restarting', 'Restarted'],
  ACTION_DELETE: ['Deleting', 'Deleted'],
  ACTION_SYNC: ['Syncing', 'Synced'],
  ACTION_SUSPEND: ['Suspending', 'Suspended'],
  ACTION_RESUME: ['Resuming', 'Resumed'],
  ACTION_ROLL_BACK: ['Rolling back', 'Rolled back'],
}

type Request = RequestOf<typeof act> & Target & { action: keyof typeof verbs }

/** Replaces the progress of an action that has succeeded. */
type Summary = (run: Run) => ReactNode

interface Options {
  summary?: Summary
  /** Replaces the target's name in messages. */
  title?: string
  /** Called if the action succeeds. */
  onDone?(): void
}

function headline({ action, name }: Request, { finished, error }: Run) {
  const [ongoing, done] = verbs[action]
  if (error) return `${ongoing} ${name} failed`
  return `${finished ? done : ongoing} ${name}`
}

/** The workflows whose dialogs are open. */
const shown = new Set<Workflow>()

function ActionProgress({ request, workflow, summary }: { request: Request; workflow: Workflow; summary?: Summary }) {
  const run = useStore(workflow.state)
  useEffect(() => {
    shown.add(workflow)
    return () => void shown.delete(workflow)
  }, [workflow])
  return (
    <Dialog title={headline(request, run)} wide={!!run.error}>
      {summary && run.finished && !run.error ? summary(run) : <RunReport run={run} />}
      {!run.finished && (
        <p className="row muted">
          <LoaderCircle className="spinning" />
          The action continues if you close this dialog.
        </p>
      )}
    </Dialog>
  )
}

/** Starts an action, and shows its progress in a dialog. The dialog stays open if there is something to read. */
export function perform(sent: Request, { summary, title = sent.name, onDone }: Options = {}) {
  const workflow = start(act, sent)
  const request = { ...sent, name: title }
  openDialog(<ActionProgress request={request} workflow={workflow} summary={summary} />)
  workflow.outcome.then((run) => {
    const problems = run.error ? [failureOf(run.error).explanation.replace(/\n.*/s, '')] : run.warnings
    if (!run.error) onDone?.()
    if (shown.has(workflow)) {
      if (summary || problems.length > 0) return
      closeDialog()
    }
    toast([`${headline(request, run)}.`, ...problems].join(' '), problems.length > 0 ? 'error' : 'done')
  })
}
