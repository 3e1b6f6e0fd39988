import { useEffect, useRef, useState } from 'react'
import type { project } from '../../../api/messages'
import { useAllowed } from '../../../api/permissions'
import { useNamespace } from '../../../lib/url'
import { useDraft } from '../../edit/draft'
import { equal } from '../../edit/merge'
import { useTargetNamespace } from '../../edit/namespace'
import type { Run } from '../../projects/actions/run'
import type { Workflow } from '../../projects/actions/workflow'

/** The project that a form updates. */
export interface Existing {
  namespace: string
  /** The name in the labels of the project's objects. */
  name: string
  stored: project.GetInputResponse
}

type KeysOf<Form, Value> = { [Key in keyof Form]: Form[Key] extends Value ? Key : never }[keyof Form]

type Stored = project.GetInputResponse

/** The fields that the user has changed. base is the Compose input that they were changed from. */
type Draft<Form> = Partial<Form> & { base?: Stored }

/** The state of a project's form. Any field can hold a password, so none is in the URL or in the browser's storage. */
export function useForm<Form extends object>(
  mode: 'compose' | 'git',
  formOf: (stored?: Stored) => Form,
  existing: Existing | undefined,
) {
  const name = existing ? `${mode} ${existing.namespace}/${existing.stored.name}` : mode
  const { ready, draft, setDraft, discard, markSubmitted } = useDraft<Draft<Form>>(name)
  const [loaded, setLoaded] = useState<Stored>()
  // A draft outlasts the page, and must not pass for an edit of a newer revision.
  const stored = draft?.base ?? loaded ?? existing?.stored
  const initial = formOf(stored)
  const { base: _, ...edits } = draft ?? {}
  const form: Form = { ...initial, ...edits }
  const store = (base: Stored | undefined, form: Form) => {
    const unchanged = formOf(base)
    const changed = Object.entries(form).filter(([key, value]) => !equal(value, unchanged[key as keyof Form]))
    const fields = Object.fromEntries(changed) as Partial<Form>
    setDraft(changed.length > 0 ? { ...fields, base: mode === 'compose' ? base : undefined } : undefined)
  }
  const change = (fields: Partial<Form>) => store(stored, { ...form, ...fields })
  /** Replaces the input that the form starts from, and the form's fields. */
  const rebase = (current: Stored, form: Form) => {
    setLoaded(current)
    store(current, form)
  }
  const setter = (key: keyof Form) => (value: unknown) => change({ [key]: value } as Partial<Form>)
  return {
    ready,
    stored,
    initial,
    form,
    change,
    rebase,
    dirty: !!draft,
    discard,
    markSubmitted,
    field: (key: KeysOf<Form, string>) => ({ value: form[key] as string, onChange: setter(key) }),
    checkbox: (key: KeysOf<Form, boolean>) => ({ checked: form[key] as boolean, onChange: setter(key) }),
  }
}

export type FormState<Form extends object> = ReturnType<typeof useForm<Form>>

/** The namespace of a new project. It is empty for a namespace with the project's name, as in the CLI. */
export function useDefaultNamespace(): string {
  const selected = useNamespace()
  const { namespace } = useTargetNamespace()
  const mayCreate = useAllowed({ verb: 'create', resource: 'namespaces' })
  return mayCreate === false ? namespace : selected
}

/** Runs one dry run at a time. check resolves with undefined if it was superseded, or if the user has left the form. */
export function useCheck() {
  const current = useRef<AbortController>(null)
  const [pending, setPending] = useState(false)
  useEffect(() => () => current.current?.abort(), [])
  const check = async (begin: (signal: AbortSignal) => Workflow): Promise<Run | undefined> => {
    current.current?.abort()
    current.current = new AbortController()
    const { signal } = current.current
    setPending(true)
    const run = await begin(signal).outcome
    if (signal.aborted) return undefined
    setPending(false)
    return run
  }
  return { pending, check }
}
