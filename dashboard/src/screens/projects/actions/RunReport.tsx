import type { ApiError } from '../../../api/errors'
import { Facts } from '../../../ui/Page'
import { Notice } from '../../../ui/States'
import type { Run } from './run'
import './run.css'

export const Warnings = ({ run }: { run: Run }) =>
  run.warnings.map((warning) => (
    <Notice key={warning} tone="warn">
      <p className="run-text">{warning}</p>
    </Notice>
  ))

export const Notes = ({ run }: { run: Run }) =>
  run.notes.map((note) => (
    <p key={note} className="run-text muted">
      {note}
    </p>
  ))

/** The error of a dry run. */
export const Rejection = ({ error }: { error: ApiError }) => (
  <Notice tone="bad">
    <strong>Nothing was changed.</strong>
    <p className="run-text">{error.message}</p>
  </Notice>
)

/** The progress of a workflow that changes something. */
export const RunReport = ({ run }: { run: Run }) => (
  <>
    <div className="run-log stack" role="log" aria-label="Steps">
      {run.steps.size > 0 && <Facts facts={[...run.steps]} />}
      <Notes run={run} />
    </div>
    <Warnings run={run} />
    {run.error && (
      <Notice tone="bad">
        <p className="run-text">{run.error.message}</p>
        {run.error.code === 0 && <p>The action may have taken effect. Check the project before you repeat it.</p>}
      </Notice>
    )}
  </>
)
