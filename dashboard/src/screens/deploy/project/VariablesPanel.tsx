import { GitCompareArrows } from 'lucide-react'
import { useRef } from 'react'
import { Link } from 'wouter'
import type { project } from '../../../api/messages'
import { updateLink } from '../../../lib/links'
import { Button } from '../../../ui/Button'
import { Card } from '../../../ui/Page'
import { useDraft } from '../../edit/draft'
import { DiscardButton } from '../../edit/Review'
import type { Project } from '../../projects/project'
import { type Line, writeLines } from '../dotenv'
import { focusFirstError } from '../Fields'
import { describeEdits, mergeLines, nameErrors } from '../lines'
import { VariablesEditor } from '../VariablesEditor'
import { composeForm, unusedNote } from './composeForm'
import { type Editable, editableOf, type Input, Obstacle, useChange, useInput } from './input'
import { variablesHint } from './ProjectFields'

interface Draft {
  base: Line[]
  lines: Line[]
  /** The text of the last attempt. A failed deployment can have stored it. */
  submitted?: string
}

const textOf = (lines: Line[]) => writeLines(lines, 'compose')

function VariablesForm({ input, stored }: { input: Input; stored: project.GetInputResponse }) {
  const { project, owner, isGit, needs } = input
  const element = useRef<HTMLFormElement>(null)
  const { draft, setDraft } = useDraft<Draft>(`variables ${JSON.stringify(owner)}`)
  const { submit, pending, checked, report } = useChange(input)
  const saved = editableOf(stored).variables
  const { base, lines, submitted } = draft ?? { base: saved, lines: saved }

  const edit = ({ variables: current }: Editable) => {
    const { merged, conflicts } = mergeLines(textOf(current) === submitted ? current : base, lines, current)
    setDraft({ base: current, lines: merged, submitted: textOf(merged) })
    if (conflicts.length === 0) return { variables: merged }
    throw new Error(`Another user has changed ${conflicts.join(', ')} too. To keep your version, review it again.`)
  }
  const review = () => {
    if (nameErrors(lines, 'compose').size > 0) return focusFirstError(element.current)
    if (!draft) return
    submit({
      edit,
      needsReview: () => true,
      summary: describeEdits(base, lines),
      done: 'Deployed the variables.',
      onDone: () => setDraft(undefined),
    })
  }
  return (
    <form
      ref={element}
      className="stack project-variables"
      onSubmit={(event) => {
        event.preventDefault()
        review()
      }}
    >
      <div inert={pending}>
        <VariablesEditor
          untitled
          dialect="compose"
          lines={lines}
          onChange={(lines) => setDraft({ base, lines, submitted })}
          missing={checked?.result?.missingVariables}
          rejected={!!checked?.error}
          noteOf={isGit ? undefined : unusedNote(composeForm(stored), lines)}
          hint={
            <>
              {variablesHint}{' '}
              {isGit ? (
                `All Compose projects of the Git source ${owner?.name} share them.`
              ) : (
                <Link className="deploy-example" href={updateLink({ ...project, resource: 'compose' })}>
                  Edit the Compose file
                </Link>
              )}
            </>
          }
        />
      </div>
      {report}
      <div className="row">
        <Button
          type="submit"
          variant="primary"
          icon={GitCompareArrows}
          disabled={!draft}
          pending={pending}
          needs={needs}
        >
          Review changes
        </Button>
        {draft && !pending && <DiscardButton onDiscard={() => setDraft(undefined)} />}
      </div>
    </form>
  )
}

/** Shows and changes the variables of a Compose project or a Git source. */
export function VariablesPanel({ project }: { project: Project }) {
  const input = useInput(project)
  return (
    <Card title="Variables">
      {input.stored ? (
        <VariablesForm input={input} stored={input.stored} />
      ) : (
        <Obstacle input={input} subject="variables" />
      )}
    </Card>
  )
}
