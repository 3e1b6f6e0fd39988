import { useState } from 'react'
import { toApiError } from '../../api/errors'
import { useLoad } from '../../api/remote'
import { formatJson } from '../../lib/json'
import { Checkbox } from '../../ui/Field'
import { Notice } from '../../ui/States'
import type { Outcome } from './apply'
import { titleOf } from './manifests'
import { editCommand } from './objects'
import { Review } from './Review'
import { checkDeletion, type Edit, remove, type Saved, save } from './save'

const describe = (value: unknown) => (value === undefined ? 'removed' : formatJson(value).slice(0, 120))

const Conflicts = ({ saved: { conflicts, edits } }: { saved: Saved }) => (
  <ul className="conflicts">
    {conflicts.map(({ object, path, mine, theirs, secret }) => (
      <li key={object + path}>
        {edits.length > 1 && `${object}, `}
        <code>{path}</code>
        {!secret && `: now ${describe(theirs)}, in your text ${describe(mine)}`}
      </li>
    ))}
  </ul>
)

/** Only a change to one existing object has an equivalent command. */
function commandFor([edit, ...others]: Edit[]) {
  return edit?.base && others.length === 0 ? editCommand(edit.ref, edit.base, edit.mine) : ''
}

interface EditReviewProps {
  /** It throws if the user's input is not valid. */
  edits(): Edit[]
  /** The objects to delete after the transaction, which cannot delete. */
  deletions?: Edit[]
  warnings?: string[]
  onApplied(outcome: Outcome): void
}

/** Shows how edits change the latest versions of their objects, and applies them. */
export function EditReview({ edits, deletions = [], warnings = [], onApplied }: EditReviewProps) {
  const [round, setRound] = useState(0)
  const [confirmedRound, confirm] = useState(-1)
  const preview = useLoad(round, async () => {
    await Promise.all(deletions.map(checkDeletion))
    return save(edits(), true)
  })
  const { data } = preview
  const conflicting = !!data?.conflicts.length
  const commit = async () => {
    await Promise.all(deletions.map(checkDeletion))
    const outcome = data && (await save(data.edits, false))
    if (!outcome) {
      setRound(round + 1)
      throw new Error(
        'Another client has just changed the same fields or replaced the object. Nothing was applied. Review the new diff.',
      )
    }
    for (const deletion of deletions) {
      await remove(deletion).catch((cause) => {
        throw new Error(
          `Any other changes were applied, but deleting the ${titleOf(deletion.mine)} failed: ${toApiError(cause).message}`,
        )
      })
    }
    onApplied(outcome)
  }
  return (
    <Review
      preview={{ ...preview, data: data && { ...data, warnings: [...warnings, ...data.warnings] } }}
      deleted={deletions.map(({ mine }) => mine)}
      command={data && deletions.length === 0 ? commandFor(data.edits) : ''}
      blocked={conflicting && confirmedRound !== round}
      commit={commit}
    >
      {conflicting ? (
        <Notice tone="warn">
          <strong>Another client changed the same fields while you were editing.</strong>
          <Conflicts saved={data} />
          <Checkbox checked={confirmedRound === round} onChange={(checked) => confirm(checked ? round : -1)}>
            Overwrite these fields with my values
          </Checkbox>
        </Notice>
      ) : (
        data?.merged && <Notice>Other fields changed while you were editing. Those changes are kept.</Notice>
      )}
    </Review>
  )
}
