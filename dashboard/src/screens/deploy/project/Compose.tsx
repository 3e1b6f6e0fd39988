import { FileUp } from 'lucide-react'
import { type DragEvent, useEffect, useEffectEvent, useMemo, useRef, useState } from 'react'
import { FileTrigger } from 'react-aria-components'
import { flushSync } from 'react-dom'
import { Link } from 'wouter'
import { toApiError } from '../../../api/errors'
import { query } from '../../../api/http'
import type { project } from '../../../api/messages'
import { Button } from '../../../ui/Button'
import { closeDialog, openDialog } from '../../../ui/Dialog'
import { Field } from '../../../ui/Field'
import { Loading, Notice } from '../../../ui/States'
import { toast } from '../../../ui/Toasts'
import { Editor } from '../../edit/Editor'
import { readFile } from '../../edit/files'
import { useHandover } from '../../edit/handover'
import type { Run } from '../../projects/actions/run'
import { deployCompose, start } from '../../projects/actions/workflow'
import { focusFirstError } from '../Fields'
import { nameErrors } from '../lines'
import { ComposeFields } from './ComposeFields'
import { type ComposeForm, composeForm, composeRequest, isRepeated, placeFiles } from './composeForm'
import { checkDomains, isValid } from './domains'
import { type Existing, useCheck, useDefaultNamespace, useForm } from './form'
import { Findings, Footer } from './ProjectFields'
import { ProjectProgress, useDeployment } from './ProjectProgress'
import { ProjectReview } from './ProjectReview'
import { StoredNotices } from './StoredNotices'
import { registryInFile, servicesInFile } from './services'

const hint = 'Paste a Compose file, or drop compose.yaml here with its .env and configuration files.'

/** The default namespace of a project, such as my-shop for My_Shop. */
const namespaceOf = (name: string) => (name.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-')

const EmptyVolumesNotice = ({ namespace }: { namespace: string }) => (
  <Notice>
    The project was deleted, and any new volume starts empty. To continue with the old data,{' '}
    <Link className="deploy-example" href={`/applications${query({ ns: namespace })}`}>
      restore the project
    </Link>{' '}
    instead.
  </Notice>
)

/** The steps of `muster compose up`: the input, the dry run and the deployment. */
function useCompose(existing: Existing | undefined) {
  const state = useForm('compose', composeForm, existing)
  const { initial } = state
  const baseRevision = state.stored?.revision
  const defaultNamespace = useDefaultNamespace()
  const namespace = existing?.namespace ?? (state.form.namespace.trim() || defaultNamespace)
  const element = useRef<HTMLFormElement>(null)
  const [found, setFound] = useState<project.Result>()
  const [reviewed, setReviewed] = useState<Run>()
  const [checked, setChecked] = useState(false)
  const [submitted, setSubmitted] = useState<ComposeForm>()
  const [rejectedRevision, setRejectedRevision] = useState<number>()
  const { deployment, follow, isRetry, back } = useDeployment(state)
  const inspection = useCheck()
  const { pending, check } = useCheck()
  const handOver = useHandover('manifests', () => state.change({ text: initial.text }))
  const requestOf = (form: ComposeForm) => ({ ...composeRequest(form, initial), namespace, baseRevision })
  const dryRun = (form: ComposeForm) => (signal: AbortSignal) =>
    start(deployCompose, { ...requestOf(form), dryRun: true }, signal)

  const { text } = state.form
  const services = useMemo(() => servicesInFile(text, found?.services), [text, found])
  const registry = useMemo(() => registryInFile(text), [text])
  const hasMistakes = ({ files, variables, domains }: ComposeForm) =>
    files.some((file) => isRepeated(file, files)) ||
    nameErrors(variables, 'compose').size > 0 ||
    !isValid(...checkDomains(domains, services))

  const isStale = ({ error }: Run) => !!existing && error?.code === 409
  const rejectRevision = () => {
    setReviewed(undefined)
    setRejectedRevision(baseRevision)
    toast('Nothing was changed, because the project has a newer revision. Load the current input.', 'error')
  }

  // Finds a new text's variables. Errors wait for the review, because the user has yet to fill in the form.
  const inspect = async (form: ComposeForm) => {
    const moved = handOver(form.text)
    if (moved || !form.text) return
    setReviewed(undefined)
    const run = await inspection.check(dryRun(form))
    if (run?.result) setFound(run.result)
  }
  const review = async (form: ComposeForm) => {
    const moved = handOver(form.text)
    if (moved || !form.text) return
    flushSync(() => setChecked(true))
    if (hasMistakes(form)) return focusFirstError(element.current)
    const run = await check(dryRun(form))
    if (!run) return
    if (isStale(run)) return rejectRevision()
    flushSync(() => {
      setFound(run.result ?? found)
      setReviewed(run)
    })
    if (run.error) return focusFirstError(element.current)
    const deploy = async () => {
      const workflow = start(deployCompose, requestOf(form))
      follow({ reviewed: run, workflow }, isStale)
      setSubmitted(form)
      if (!isStale(await workflow.outcome)) return
      setSubmitted(undefined)
      rejectRevision()
      back()
    }
    const removeOrphans = () => {
      closeDialog()
      review({ ...form, removeOrphans: true })
    }
    const orphans = form.removeOrphans ? [] : (run.result?.orphans ?? [])
    openDialog(
      <ProjectReview run={run} updating={!!existing || isRetry(run)} deploy={deploy}>
        {existing && !run.result?.exists && <EmptyVolumesNotice namespace={namespace} />}
        {orphans.length > 0 && (
          <div className="row wrap">
            <span className="grow">No longer in the file: {orphans.join(', ')}</span>
            <Button onPress={removeOrphans}>Review the removal</Button>
          </div>
        )}
      </ProjectReview>,
    )
  }
  const notices = existing && {
    existing,
    state,
    submitted,
    rejected: rejectedRevision === baseRevision,
  }
  const fields = {
    found,
    services,
    registry,
    checked,
    rejected: !!reviewed?.error,
    namespace: namespace || namespaceOf(state.form.name) || (found?.namespace ?? ''),
  }
  return { state, notices, namespace, element, fields, reviewed, pending, deployment, inspect, review, back }
}

export default function Compose({ existing }: { existing?: Existing }) {
  const { state, notices, namespace, element, fields, reviewed, pending, deployment, inspect, review, back } =
    useCompose(existing)
  const { form, field, ready } = state
  const inspectDraft = useEffectEvent(() => state.dirty && inspect(form))
  useEffect(() => {
    if (ready) inspectDraft()
  }, [ready])

  const addFiles = async (files: FileList | null) => {
    try {
      const read = async (file: File) => ({ path: file.name, text: await readFile(file, 'muster compose up') })
      const fields = placeFiles(form, await Promise.all([...(files ?? [])].map(read)))
      state.change(fields)
      inspect({ ...form, ...fields })
    } catch (error) {
      toast(toApiError(error).message, 'error')
    }
  }
  const onDrag = (event: DragEvent) => {
    if (!event.dataTransfer.types.includes('Files')) return
    event.preventDefault()
    event.stopPropagation()
    if (event.type === 'drop') addFiles(event.dataTransfer.files)
  }

  if (!ready) return <Loading />
  if (deployment) return <ProjectProgress kind="compose" deployment={deployment} onBack={back} />
  return (
    <>
      {notices && <StoredNotices {...notices} />}
      <Findings run={reviewed} />
      <div className="deploy deploy-compose" onDragOverCapture={onDrag} onDropCapture={onDrag}>
        <div className="deploy-source">
          <div className="row">
            <strong className="grow">Compose file</strong>
            <FileTrigger allowsMultiple onSelect={addFiles}>
              <Button icon={FileUp}>Choose files</Button>
            </FileTrigger>
          </div>
          <Editor
            format="compose"
            hint={hint}
            {...field('text')}
            onPaste={(text) => inspect({ ...form, text })}
            onSubmit={() => review(form)}
          />
        </div>
        <form
          ref={element}
          className="card"
          aria-label="Compose project"
          onSubmit={(event) => {
            event.preventDefault()
            review(form)
          }}
        >
          {!existing && (
            <div className="deploy-fields deploy-halves">
              <Field label="Name" hint="Unless the file names the project." {...field('name')} />
              <Field label="Namespace" placeholder={namespace || "The project's name"} {...field('namespace')} />
            </div>
          )}
          <ComposeFields key={state.stored?.revision} state={state} {...fields} />
          <Footer
            state={state}
            pending={pending}
            disabled={!form.text}
            needs={{ verb: 'patch', resource: 'deployments.apps', namespace }}
          />
        </form>
      </div>
    </>
  )
}
