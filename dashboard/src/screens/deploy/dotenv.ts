// Reads and writes variables as in a .env file. Nothing is expanded, so a dollar sign is an ordinary character.

export type Variables = Map<string, string>

export const isVariableName = (name: string) => /^[A-Za-z_][\w.-]*$/.test(name)

const blank = /[ \t]*(?:#[^\n]*)?(?:\n|$)/y
const assignment = /[ \t]*(?:export[ \t]+)?([^\s=]+)[ \t]*=/y

/** A quoted value, which only a comment may follow. */
const quoted = (pattern: RegExp) => new RegExp(`[ \\t]*${pattern.source}${blank.source}`, 'y')

const escapes: Record<string, string> = { n: '\n', r: '\r', t: '\t' }

/** The forms of a value. The first that matches applies. */
const forms: [pattern: RegExp, read: (text: string) => string][] = [
  [quoted(/'([^']*)'/), (text) => text],
  [quoted(/'((?:\\'|[^'])*)'/), (text) => text.replaceAll("\\'", "'")],
  [quoted(/"((?:\\[\s\S]|[^"\\])*)"/), (text) => text.replace(/\\([nrt"\\$])/g, (_, c) => escapes[c] ?? c)],
  [/(?![ \t]*['"])([^\n]*)\n?/y, (text) => text.replace(/[ \t]#[^\n]*/, '').trim()],
]

/** Returns the variables before the first error. An error never quotes the text, which may be secret. */
export function parseDotenv(input: string): { variables: Variables; error?: string } {
  const text = input.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n')
  const variables: Variables = new Map()
  let at = 0
  const take = (pattern: RegExp) => {
    pattern.lastIndex = at
    const match = pattern.exec(text)
    at += match?.[0].length ?? 0
    return match
  }
  const takeValue = () => {
    for (const [pattern, read] of forms) {
      const match = take(pattern)
      if (match) return read(match[1] ?? '')
    }
    return undefined
  }
  while (at < text.length) {
    const start = at
    const fail = (message: string) => ({
      variables,
      error: `Line ${text.slice(0, start).split('\n').length}: ${message}`,
    })
    if (take(blank)) continue
    const name = take(assignment)?.[1]
    if (!name) return fail('Write NAME=value, and put a value with several lines in quotes.')
    if (!isVariableName(name)) return fail('A name has letters, digits and underscores, and starts with no digit.')
    const value = takeValue()
    if (value === undefined) return fail('The closing quote is missing, or text follows it.')
    if (value.includes('\0')) return fail('A value cannot contain a null character.')
    variables.set(name, value)
  }
  return { variables }
}

function formatValue(value: string) {
  if (value === value.trim() && !/^['"]|[ \t]#|[\r\n]/.test(value)) return value
  if (!/['\r]/.test(value)) return `'${value}'`
  return `"${value.replace(/["\\]/g, '\\$&').replaceAll('\r', '\\r')}"`
}

export const formatDotenv = (variables: Variables) =>
  [...variables].map(([name, value]) => `${name}=${formatValue(value)}`).join('\n')
