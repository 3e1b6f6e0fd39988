import { equal } from '../../edit/merge'
import { mergeLines } from '../lines'
import { type ComposeForm, composeRequest } from './composeForm'
import { readDomains, writeDomains } from './domains'
import { mergeText } from './mergeText'

type Texts = Record<string, string>

const labels = { profiles: 'Profiles', skip: 'Skipped services', node: 'Node' }

const filesOf = ({ files }: ComposeForm): Texts => Object.fromEntries(files.map(({ path, text }) => [path, text]))

const domainsOf = ({ domains }: ComposeForm): Texts =>
  Object.fromEntries(writeDomains(domains).map((value) => [value.split('=')[1], value]))

export const sameInput = (a: ComposeForm, b: ComposeForm) =>
  equal(composeRequest(a, a).input, composeRequest(b, b).input)

/**
 * Applies the user's edits, from base to mine, to the input that another user has deployed. conflicts names what both have
 * changed, without its value. There, mine wins.
 */
export function mergeForm(base: ComposeForm, mine: ComposeForm, theirs: ComposeForm) {
  const conflicts: string[] = []
  const value = <T extends string | undefined>(label: string, base: T, mine: T, theirs: T): T => {
    if (base === mine) return theirs
    if (base !== theirs && mine !== theirs) conflicts.push(label)
    return mine
  }
  const text = (label: string, base: string, mine: string, theirs: string) => {
    const { merged, conflict } = mergeText(base, mine, theirs)
    if (conflict) conflicts.push(label)
    return merged
  }
  const entries = (kind: 'domain' | 'file', of: (form: ComposeForm) => Texts) => {
    const all = [base, mine, theirs].map((form) => new Map(Object.entries(of(form))))
    return [...new Set(all.flatMap((texts) => [...texts.keys()]))].flatMap((name) => {
      const [old, my, their] = all.map((texts) => texts.get(name))
      const label = `the ${kind} ${name}`
      const merged = old && my && their ? text(label, old, my, their) : value(label, old, my, their)
      return merged === undefined ? [] : [[name, merged] as const]
    })
  }
  const variables = mergeLines(base.variables, mine.variables, theirs.variables)
  conflicts.push(...variables.conflicts.map((name) => `the variable ${name}`))
  const flag = (key: keyof typeof labels) => value(`the field ${labels[key]}`, base[key], mine[key], theirs[key])
  const merged: ComposeForm = {
    ...mine,
    text: text('lines of the Compose file', base.text, mine.text, theirs.text),
    variables: variables.merged,
    files: entries('file', filesOf).map(([path, text]) => ({ path, text })),
    domains: readDomains(entries('domain', domainsOf).map(([, value]) => value)),
    profiles: flag('profiles'),
    skip: flag('skip'),
    node: flag('node'),
  }
  return { merged, conflicts }
}
