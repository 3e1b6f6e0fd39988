// The edits and checks of the variables' editor.
import {
  type Dialect,
  expansions,
  isUnfilled,
  isVariable,
  isVariableName,
  type Line,
  nameRule,
  toLines,
  type Variable,
  writeLines,
} from './dotenv'

export const isBlank = (line: Line) => !isVariable(line) && line.source.trim() === ''

/** The variables that take effect. Of several with one name, the last applies. */
export const byName = (lines: Line[]) =>
  new Map(lines.flatMap((line) => (isVariable(line) && !isUnfilled(line) ? [[line.name, line] as const] : [])))

/** Adds lines before the line breaks at the end of the text. */
export function append(lines: Line[], added: Line[]): Line[] {
  const end = lines.findLastIndex((line) => !isBlank(line)) + 1
  return [...lines.slice(0, end), ...added, ...lines.slice(end)]
}

/** Sets variables, with the comments above them. An existing variable keeps its place, because later values can refer to it. */
function setLines(before: Line[], added: Line[]): Line[] {
  const existing = byName(before)
  const comments = new Set(before.flatMap((line) => (isVariable(line) || isBlank(line) ? [] : line.source)))
  const replacements = new Map<Line, Line[]>()
  const appended: Line[] = []
  let above: Line[] = []
  for (const line of added) {
    if (!isVariable(line)) {
      if (!comments.has(line.source)) above.push(line)
      continue
    }
    const old = existing.get(line.name)
    if (old) replacements.set(old, [...above.filter((remark) => !isBlank(remark)), { ...line, secret: old.secret }])
    else appended.push(...above, line)
    above = []
  }
  const kept = before.filter((line) => !isUnfilled(line)).flatMap((line) => replacements.get(line) ?? line)
  return append(kept, [...appended, ...above.filter((remark) => !isBlank(remark))])
}

/** Whether a value looks as if it referred to other variables, unlike a password with a dollar sign. */
export function hasReferences(value: string, known: ReadonlyMap<string, unknown>): boolean {
  const parts = expansions(value)
  const isReference = (part: string) => /^\$\{[A-Za-z_]\w*(:?[-+?].*)?\}$/s.test(part) || known.has(part.slice(1))
  return parts.length > 0 && parts.every(isReference)
}

/** Adds the lines of a .env file. A dollar sign that refers to no variable, as in a password, stays a dollar sign. */
export function addPasted(before: Line[], pasted: Line[], dialect: Dialect): Line[] {
  if (dialect === 'container') {
    const variables = [...byName(pasted).values()].map(({ name, value }) => ({ name, value }))
    return setLines(before, variables)
  }
  const known = byName([...before, ...pasted])
  const protect = (line: Line) =>
    isVariable(line) && line.expands && !hasReferences(line.value, known)
      ? { ...line, expands: false, source: undefined }
      : line
  return setLines(before, pasted.map(protect))
}

/** Folds the variables that override a .env file into its lines. They come first, because any line can refer to them. */
export function withOverrides(lines: Line[], overrides: Record<string, string>): Line[] {
  const variables = byName(lines)
  const first = toLines(Object.entries(overrides)).map((line) => ({
    ...line,
    comment: variables.get(line.name)?.comment,
  }))
  return [...first, ...lines.filter((line) => !isVariable(line) || !Object.hasOwn(overrides, line.name))]
}

const same = (a?: Variable, b?: Variable) => a?.value === b?.value && !a?.expands === !b?.expands

/** Names the variables that differ, without their values. */
export function describeEdits(before: Line[], after: Line[]): string {
  const [old, now] = [byName(before), byName(after)]
  const groups = {
    Adds: [...now.keys()].filter((name) => !old.has(name)),
    Changes: [...now.keys()].filter((name) => old.has(name) && !same(old.get(name), now.get(name))),
    Removes: [...old.keys()].filter((name) => !now.has(name)),
  }
  return Object.entries(groups)
    .flatMap(([verb, names]) => (names.length > 0 ? `${verb} ${names.join(', ')}.` : []))
    .join(' ')
}

/** Applies the changes between base and theirs to mine. conflicts has the names that both have changed. There, mine wins. */
export function mergeLines(base: Line[], mine: Line[], theirs: Line[]): { merged: Line[]; conflicts: string[] } {
  if (writeLines(base, 'compose') === writeLines(mine, 'compose')) return { merged: theirs, conflicts: [] }
  const [old, my, their] = [byName(base), byName(mine), byName(theirs)]
  const changed = [...new Set([...old.keys(), ...their.keys()])].filter((name) => !same(old.get(name), their.get(name)))
  const taken = new Set(changed.filter((name) => same(old.get(name), my.get(name))))
  const oldTexts = new Set(base.map(({ source }) => source))
  const kept = mine.filter((line) => !isVariable(line) || !taken.has(line.name) || their.has(line.name))
  const added = theirs.filter((line) => (isVariable(line) ? taken.has(line.name) : !oldTexts.has(line.source)))
  const conflicts = changed.filter((name) => !taken.has(name) && !same(my.get(name), their.get(name)))
  return { merged: setLines(kept, added), conflicts }
}

/** Returns a message for each row whose name is not valid. A row that is as it was read is always valid. */
export function nameErrors(lines: Line[], dialect: Dialect): Map<Line, string> {
  const variables = lines.filter(isVariable).filter((line) => !isUnfilled(line))
  const counts = new Map<string, number>()
  for (const { name } of variables) counts.set(name, (counts.get(name) ?? 0) + 1)
  const errors = new Map<Line, string>()
  for (const line of variables.filter(({ source }) => source === undefined)) {
    if (!line.name) errors.set(line, 'Enter a name.')
    else if (!isVariableName(line.name, dialect)) errors.set(line, nameRule)
    else if (counts.get(line.name) !== 1) errors.set(line, 'Another variable has this name.')
  }
  return errors
}

/** Whether a container's variable goes into a Secret. Until the user decides, those that look like credentials do. */
export const isSecret = ({ secret, name, value }: Variable) =>
  secret ?? (/PASS|PWD|SECRET|TOKEN|KEY|CREDENTIAL|PRIVATE|SALT|DSN/i.test(name) || /:\/\/[^/@]*:[^/]*@/.test(value))
