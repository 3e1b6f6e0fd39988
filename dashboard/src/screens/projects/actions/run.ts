import type { ApiError } from '../../../api/errors'
import type { project } from '../../../api/messages'

/** What a workflow of ProjectService has reported so far. */
export interface Run {
  /** The last text of each service or volume, in the order of their first texts. */
  steps: ReadonlyMap<string, string>
  notes: string[]
  warnings: string[]
  /** A workflow that fails can have a result too. */
  result?: project.Result
  error?: ApiError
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
