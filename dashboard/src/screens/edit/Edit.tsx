import { Eye, EyeOff, GitCompareArrows, SearchX } from 'lucide-react'
import { useMemo, useState } from 'react'
import { type KubeObject, useObject } from '../../api/objects'
import { describeDenial, useAllowed } from '../../api/permissions'
import { editLink, objectLink } from '../../lib/links'
import { useObjectRef } from '../../lib/url'
import { isSecret } from '../../objects/secrets'
import { declaredPart } from '../../objects/yaml'
import { Button, ButtonLink } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Page } from '../../ui/Page'
import { Empty, Failure, Loading, Notice, Stale } from '../../ui/States'
import { Tag } from '../../ui/Status'
import type { Outcome } from './apply'
import { useDraft } from './draft'
import { EditInput, useApplicationToEdit } from './EditInput'
import { Editor } from './Editor'
import { EditReview } from './EditReview'
import { equal } from './merge'
import { editableText, ownerWarning, readEdit, toggleValues } from './objects'
import { Applied, DiscardButton } from './Review'

const version = (object?: KubeObject | null) => Number(object?.metadata?.resourceVersion)

/** Edits one object. The text follows the stored object until the user changes the text. */
export default function Edit() {
  const target = useObjectRef()
  const { name } = target
  const needs = { verb: 'update', ...target }
  const denied = useAllowed(needs) === false
  const live = useObject(target)
  const { ready, draft, setDraft } = useDraft<{ text: string; base: KubeObject }>(editLink(target))
  const [applied, setApplied] = useState<Outcome>()
  const [shown, setShown] = useState(false)

  // The watch may lag behind the response to Apply.
  const written = applied?.changes[0]?.after
  const latest = version(written) > version(live.data) ? written : live.data
  const base = draft?.base ?? latest
  const masked = useMemo(() => (base ? editableText(base) : ''), [base])
  // A draft of a Secret holds placeholders, so that the values are hidden again when the user returns.
  const withValues = (text: string, show: boolean) => (shown && base ? toggleValues(text, base, show) : text)
  const text = withValues(draft?.text ?? masked, true)
  const change = (typed: string) => {
    const text = withValues(typed, false)
    setDraft(base && text !== masked ? { text, base } : undefined)
  }

  const review = () => {
    if (!base || !draft || denied) return
    const onApplied = (outcome: Outcome) => {
      setApplied(outcome)
      setDraft(undefined)
    }
    openDialog(<EditReview edits={() => [{ ref: target, base, mine: readEdit(text, base) }]} onApplied={onApplied} />)
  }
  const warning = base && ownerWarning(base)
  const application = useApplicationToEdit(target, base)
  if (application) return <EditInput object={target} application={application} />

  return (
    <Page
      fill
      title={`Edit ${name}`}
      parents={[
        ['Resources', '/resources'],
        [name, objectLink(target)],
      ]}
      description={target.namespace && `In the namespace ${target.namespace}`}
      badge={base && <Tag>{base.kind}</Tag>}
      actions={
        base && (
          <>
            {draft ? (
              <DiscardButton onDiscard={() => setDraft(undefined)} />
            ) : (
              <ButtonLink variant="quiet" href={objectLink(target)}>
                Close
              </ButtonLink>
            )}
            {isSecret(base) && (
              <Button icon={shown ? EyeOff : Eye} onPress={() => setShown(!shown)}>
                {shown ? 'Hide values' : 'Show values'}
              </Button>
            )}
            <Button variant="primary" icon={GitCompareArrows} needs={needs} disabled={!draft} onPress={review}>
              Review changes
            </Button>
          </>
        )
      }
    >
      {base && ready ? (
        <>
          <Stale error={live.error} />
          {applied && <Applied outcome={applied} onUndone={() => setApplied(undefined)} />}
          {denied && <Notice>{describeDenial(needs)}</Notice>}
          {warning && <Notice tone="warn">{warning}</Notice>}
          {isSecret(base) && (
            <Notice>
              Values under <code>data</code> are in base64. To set a value as plain text, add it under{' '}
              <code>stringData</code>. Undo cannot restore the values of a Secret.
            </Notice>
          )}
          <Editor value={text} onChange={change} onSubmit={review} />
          {latest === null && <Notice tone="bad">This object has been deleted. Copy your text to keep it.</Notice>}
          {latest && !equal(declaredPart(base), declaredPart(latest)) && (
            <Notice>
              This object has{' '}
              {base.metadata?.uid === latest.metadata?.uid ? 'changed' : 'been deleted and created again'} since you
              began editing. The review merges both changes.
            </Notice>
          )}
        </>
      ) : live.error ? (
        <Failure error={live.error} retry={live.reload} />
      ) : latest === null ? (
        <Empty icon={SearchX} title="Not found">
          {name} does not exist. It may have been deleted.
        </Empty>
      ) : (
        <Loading />
      )}
    </Page>
  )
}
