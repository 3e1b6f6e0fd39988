import { useEffect, useRef, useState } from 'react'
import type { project } from '../../../api/messages'
import { useAllowed } from '../../../api/permissions'
import { useNamespace } from '../../../lib/url'
import { useDraft } from '../../edit/draft'
import { useTargetNamespace } from '../../edit/namespace'
import type { Run } from '../../projects/actions/run'
import type { Workflow } from '../../projects/actions/workflow'

/** The project that a form updates. */
export interface Existing {
  namespace: string
  stored: project.GetInputResponse
}

type KeysOf<Form, Value> = { [Key in keyof Form]: Form[Key] extends Value ? Key : never }[keyof Form]

/** The state of a project's form. Any field can hold a password, so none is in the URL or in the browser's storage. */
export function useForm<Form extends object>(mode: 'compose' | 'git', initial: Form, existing: Existing | undefined) {
  const name = existing ? `${mode} ${existing.namespace}/${existing.stored.name}` : mode
  const { ready, draft, setDraft, discard, markSubmitted } = useDraft<Partial<Form>>(name)
  const form: Form = { ...initial, ...draft }
  const change = (fields: Partial<Form>) => {
    const changed = Object.entries({ ...draft, ...fields }).filter(
      ([key, value]) => value !== initial[key as keyof Form],
    )
    setDraft(changed.length > 0 ? (Object.fromEntries(changed) as Partial<Form>) : undefined)
  }
  const setter = (key: keyof Form) => (value: unknown) => change({ [key]: value } as Partial<Form>)
  return {
    ready,
    form,
    change,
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
