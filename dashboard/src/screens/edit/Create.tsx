import { FileUp, GitCompareArrows } from 'lucide-react'
import { useState } from 'react'
import { FileTrigger } from 'react-aria-components'
import { useLoad } from '../../api/remote'
import { setParameters } from '../../lib/url'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Checkbox, Select } from '../../ui/Field'
import { Page } from '../../ui/Page'
import { Loading } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { apply, type Outcome } from './apply'
import { useDraft } from './draft'
import { Editor } from './Editor'
import { readFile } from './files'
import { useHandover } from './handover'
import { prepare, readObjects } from './manifests'
import { useTargetNamespace } from './namespace'
import { shellWord } from './objects'
import { Applied, DiscardButton, Review } from './Review'

const hint = `Paste YAML or JSON, or drop a file here. Separate objects with ---

To start from scratch, type "kind: " and choose a kind.`

function CreateReview(props: { text: string; namespace: string; onApplied(outcome: Outcome): void }) {
  const { text, namespace, onApplied } = props
  const [force, setForce] = useState(false)
  const send = async (dryRun: boolean) => {
    const objects = prepare(readObjects(text))
    if (objects.length === 0) throw new Error('The text contains no objects.')
    // Server-side apply cannot generate a name.
    const createOnly = objects.some(({ metadata }) => !metadata?.name)
    return apply(objects, { namespace, force, dryRun, createOnly })
  }
  const preview = useLoad([force], () => send(true))
  const conflict = preview.error?.status?.details?.causes?.some(({ reason }) => reason === 'FieldManagerConflict')
  return (
    <Review
      preview={preview}
      command={`muster apply --atomic${force ? ' --force-conflicts' : ''} -n ${shellWord(namespace)} -f FILE`}
      commit={async () => onApplied(await send(false))}
    >
      {(conflict || force) && (
        <Checkbox checked={force} onChange={setForce}>
          Take over the fields that other clients manage. Those clients may change the fields back.
        </Checkbox>
      )}
    </Review>
  )
}

/** Creates or updates objects by server-side apply. */
export default function Create() {
  const { namespace, names } = useTargetNamespace()
  const { ready, draft, setDraft } = useDraft<{ text: string }>('manifests')
  const [applied, setApplied] = useState<{ outcome: Outcome; text: string }>()
  const text = draft?.text ?? applied?.text ?? ''
  const setText = (text: string) => {
    setApplied(undefined)
    setDraft(text ? { text } : undefined)
  }
  const handOver = useHandover('compose', () => setText(''))
  const insert = (text: string) => {
    setText(text)
    handOver(text)
  }
  const addFiles = (files: FileList | null) =>
    Promise.all([...(files ?? [])].map((file) => readFile(file, 'muster apply'))).then(
      (texts) => insert([draft?.text, ...texts].flatMap((t) => (t ? t.replace(/\n?$/, '\n') : [])).join('---\n')),
      (error: Error) => toast(error.message, 'error'),
    )
  const review = () => {
    const onApplied = (outcome: Outcome) => {
      setApplied({ outcome, text })
      setDraft(undefined)
    }
    const moved = handOver(text)
    if (text && !moved) openDialog(<CreateReview text={text} namespace={namespace} onApplied={onApplied} />)
  }
  return (
    <Page
      fill
      title="Create from YAML"
      description="Creates or updates all objects in one transaction"
      actions={
        <>
          {draft && <DiscardButton onDiscard={() => setText('')} />}
          <Select
            label="Default namespace"
            value={namespace}
            onChange={(ns) => setParameters({ ns })}
            options={names.map((name) => [name, `Namespace: ${name}`])}
          />
          <FileTrigger allowsMultiple acceptedFileTypes={['.yaml', '.yml', '.json']} onSelect={addFiles}>
            <Button icon={FileUp}>Add files</Button>
          </FileTrigger>
          <Button variant="primary" icon={GitCompareArrows} disabled={!text} onPress={review}>
            Review changes
          </Button>
        </>
      }
    >
      {applied && <Applied outcome={applied.outcome} onUndone={() => setText(text)} />}
      {ready ? (
        <Editor value={text} onChange={setText} onPaste={handOver} onSubmit={review} hint={hint} />
      ) : (
        <Loading />
      )}
    </Page>
  )
}
