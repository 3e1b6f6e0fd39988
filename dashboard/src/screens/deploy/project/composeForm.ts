import type { project } from '../../../api/messages'
import { formatOf } from '../../edit/manifests'
import { flagsForm, flagsOf, noDomains } from './flags'

export interface TextFile {
  path: string
  text: string
}

/** The form for a project's stored input, or for a new project. */
export const composeForm = (stored?: project.GetInputResponse) => ({
  name: stored?.name ?? '',
  namespace: '',
  text: stored?.compose?.file ?? '',
  env: stored?.compose?.envFile ?? '',
  variables: stored?.compose?.variables ?? {},
  files: Object.entries(stored?.compose?.files ?? {}).map(([path, text]): TextFile => ({ path, text })),
  ...flagsForm(stored?.compose?.flags),
  removeOrphans: false,
  pull: false,
  ignoreLocalChanges: false,
})

export type ComposeForm = ReturnType<typeof composeForm>

/** initial is the form before the user's changes. */
export function composeRequest(form: ComposeForm, initial: ComposeForm) {
  const { removeOrphans, pull, ignoreLocalChanges } = form
  const flags = flagsOf(form)
  // The project would otherwise remember a domain that the user has removed from the field.
  if (initial.domains && form.domains !== initial.domains) flags.domains.unshift(noDomains)
  const input: project.ComposeInput = {
    file: form.text,
    envFile: form.env,
    // An empty field must not override a value of the .env file.
    variables: Object.fromEntries(Object.entries(form.variables).filter(([, value]) => value)),
    files: Object.fromEntries(
      form.files.filter(({ path, text }) => path || text).map(({ path, text }) => [path.trim(), text]),
    ),
    flags,
  }
  return { name: form.name.trim(), input, removeOrphans, pull, ignoreLocalChanges }
}

/** A request can carry only one file for each path. */
export const isRepeated = (file: TextFile, files: TextFile[]) =>
  file.path !== '' && files.find(({ path }) => path.trim() === file.path.trim()) !== file

/** Assigns the files that the user has chosen or dropped to the form's fields. */
export function placeFiles(form: ComposeForm, chosen: TextFile[]): Pick<ComposeForm, 'text' | 'env' | 'files'> {
  const pathOf = (name: string) => {
    const [match, ...others] = form.files.filter(({ path }) => path.split('/').at(-1) === name)
    return match && others.length === 0 ? match.path : name
  }
  const candidates = chosen.filter(({ path }) => !path.includes('.override.'))
  const main =
    candidates.find(({ path }) => /^(docker-)?compose\.ya?ml$/.test(path)) ??
    // Configuration files can have the key services too, so they do not replace a text.
    candidates.find(({ path, text }) => (!form.text || path.includes('compose')) && formatOf(text))
  const env = chosen.find(({ path }) => path === '.env')
  const added = chosen
    .filter((file) => file !== main && file !== env)
    .map(({ path, text }) => ({ path: pathOf(path), text }))
  const kept = form.files.filter((file) => !added.some(({ path }) => path === file.path))
  return { text: main?.text ?? form.text, env: env?.text ?? form.env, files: [...kept, ...added] }
}
