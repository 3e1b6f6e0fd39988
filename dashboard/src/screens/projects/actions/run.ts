import type { ApiError } from '../../../api/errors'
import type { project } from '../../../api/messages'

/** The error of a workflow. It has no failure if the server has rejected the request, or the connection was lost. */
export type RunError = ApiError & { failure?: project.Failure }

/** What a workflow of ProjectService has reported so far. */
export interface Run {
  /** The last text of each service or volume, in the order of their first texts. */
  steps: ReadonlyMap<string, string>
  notes: string[]
  warnings: string[]
  /** A workflow that fails can have a result too. */
  result?: project.Result
  error?: RunError
  finished: boolean
}

export const newRun: Run = { steps: new Map(), notes: [], warnings: [], finished: false }

const including = (texts: string[], text: string) => (texts.includes(text) ? texts : [...texts, text])

export function withEvent(run: Run, { progress, warning, result }: Partial<project.Event>): Run {
  if (result) return { ...run, result }
  if (warning) return { ...run, warnings: including(run.warnings, warning) }
  if (progress?.subject) return { ...run, steps: new Map(run.steps).set(progress.subject, progress.text) }
  if (progress) return { ...run, notes: including(run.notes, progress.text) }
  return run
}

export function failureOf({
  failure,
  code,
  message,
}: RunError): Pick<project.Failure, 'explanation'> & Partial<project.Failure> {
  const details = code === 0 ? ['The action may have taken effect. Check the project before you repeat it.'] : []
  return failure ?? { explanation: message, details }
}

/** Removes the link to a project's form, for a user who has come from that form. */
export function withoutEditing<E extends RunError | undefined>(error: E): E {
  if (!error?.failure) return error
  const actions = error.failure.actions.filter(({ kind }) => kind !== 'ACTION_KIND_EDIT')
  return { ...error, message: error.message, failure: { ...error.failure, actions } }
}
