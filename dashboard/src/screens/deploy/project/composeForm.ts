import type { project } from '../../../api/messages'
import { formatOf } from '../../edit/manifests'
import { isVariable, type Line, readLines, writeLines } from '../dotenv'
import { addPasted, withOverrides } from '../lines'
import { noDomains, writeDomains } from './domains'
import { flagsForm, flagsOf } from './flags'

export interface TextFile {
  path: string
  text: string
}

const dotEnv = '.env'

/** An earlier version of the form, and other clients, can store variables in three places. */
const variablesOf = (input: project.ComposeInput | null | undefined) =>
  withOverrides(readLines(input?.envFile || (input?.files[dotEnv] ?? ''), 'compose'), input?.variables ?? {})

const filesOf = (input: project.ComposeInput | null | undefined) =>
  Object.entries(input?.files ?? {}).flatMap(([path, text]): TextFile[] => (path === dotEnv ? [] : [{ path, text }]))

/** The form for a project's stored input, or for a new project. */
export const composeForm = (stored?: project.GetInputResponse) => ({
  name: stored?.name ?? '',
  namespace: '',
  text: stored?.compose?.file ?? '',
  variables: variablesOf(stored?.compose),
  files: filesOf(stored?.compose),
  ...flagsForm(stored?.compose?.flags, stored?.domains.length ? stored.domains : undefined),
  removeOrphans: false,
  pull: false,
  ignoreLocalChanges: false,
})

export type ComposeForm = ReturnType<typeof composeForm>

/** initial is the form before the user's changes. */
export function composeRequest(form: ComposeForm, initial: ComposeForm) {
  const { removeOrphans, pull, ignoreLocalChanges } = form
  const flags = flagsOf(form)
  // The project would otherwise remember a domain that the user has removed from the form.
  if (writeDomains(initial.domains).some((domain) => !flags.domains.includes(domain))) flags.domains.unshift(noDomains)
  const input: project.ComposeInput = {
    file: form.text,
    envFile: writeLines(form.variables, 'compose'),
    variables: {},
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
export function placeFiles(form: ComposeForm, chosen: TextFile[]): Pick<ComposeForm, 'text' | 'variables' | 'files'> {
  const pathOf = (name: string) => {
    const [match, ...others] = form.files.filter(({ path }) => path.split('/').at(-1) === name)
    return match && others.length === 0 ? match.path : name
  }
  const candidates = chosen.filter(({ path }) => !path.includes('.override.'))
  const main =
    candidates.find(({ path }) => /^(docker-)?compose\.ya?ml$/.test(path)) ??
    // Configuration files can have the key services too, so they do not replace a text.
    candidates.find(({ path, text }) => (!form.text || path.includes('compose')) && formatOf(text))
  const env = chosen.find(({ path }) => path === dotEnv)
  const added = chosen
    .filter((file) => file !== main && file !== env)
    .map(({ path, text }) => ({ path: pathOf(path), text }))
  const kept = form.files.filter((file) => !added.some(({ path }) => path === file.path))
  const variables = env ? addPasted(form.variables, readLines(env.text, 'compose'), 'compose') : form.variables
  return { text: main?.text ?? form.text, variables, files: [...kept, ...added] }
}

/** Returns a note for each variable that certainly reaches no service. */
export function unusedNote({ text, files }: ComposeForm, variables: Line[]) {
  const texts = [text, ...files.map(({ text }) => text)].join('\n')
  const words = new Set([...(texts.match(/\w+/g) ?? []), ...variables.flatMap(referencedNames)])
  const usesAll = !text || /(?<![\w-])\.env(?![\w.])/.test(texts)
  return (name: string) =>
    usesAll || words.has(name) || /^COMPOSE_|\W/.test(name)
      ? undefined
      : `No service gets this variable. Add ${name} to a service's environment in the Compose file.`
}

const referencedNames = (line: Line) => (isVariable(line) && line.expands && line.value.match(/\w+/g)) || []
