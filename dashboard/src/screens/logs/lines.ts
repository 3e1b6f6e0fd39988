import type { logs } from '../../api/messages'
import { fromBase64 } from '../../lib/format'
import { members } from '../../lib/json'

export type Level = 'error' | 'warn' | 'info' | 'debug' | ''

export interface Line extends Omit<logs.Line, 'time'> {
  id: number
  /** RFC 3339 with nine decimals, so that text order is time order. */
  time: string
  level: Level
}

/** The most lines that a view holds. It is also the server's largest tail. */
export const maxLines = 10_000
const maxCharacters = 8 << 20

const escapes =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it removes them.
  /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[ -/]*[0-~])|[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g

/** Removes terminal escapes, control characters, and characters that reorder text. */
export const printable = (text: string) => text.replace(escapes, '')

const levelWords: [Level, RegExp][] = [
  ['error', /^(e|f|crit|panic|severe|[56]0)/i],
  ['warn', /^(w|40)/i],
  ['info', /^(i|notice|30)/i],
  ['debug', /^(d|trace|[12]0)/i],
]

/** Recognizes the level in JSON, logfmt and klog, or as a word near the start of a line. */
export function levelOf(text: string): Level {
  const start = text.slice(0, 120)
  const [, word = ''] =
    /\b(?:level|lvl|severity)"?\s*[:=]\s*"?(\w+)/i.exec(text) ??
    /^([EFWI])\d{4} /.exec(start) ??
    /\b(ERROR|ERR|FATAL|PANIC|CRITICAL|SEVERE|WARN|WARNING|INFO|NOTICE|DEBUG|TRACE)\b/.exec(start) ??
    /(?:^|\[)(error|emerg|crit|fatal|panic|warn|warning|info|notice|debug)[\]:]/i.exec(start) ??
    []
  return levelWords.find(([, pattern]) => pattern.test(word))?.[0] ?? ''
}

/** Whether a line has at least the level, which is "error", "warn" or empty. */
export const reaches = (line: Line, level: string) => !level || line.level === 'error' || line.level === level

const decoder = new TextDecoder()
let lastId = 0

export function toLine(line: logs.Line): Line {
  const text = printable(decoder.decode(fromBase64(line.text)))
  const time = line.time ?? '1970-01-01T00:00:00Z'
  const exact = `${time.slice(0, 19)}.${time.slice(20, -1).padEnd(9, '0')}Z`
  return { ...line, id: ++lastId, time: exact, text, level: levelOf(text) }
}

/** The line's fields, if it is a JSON object. All values but strings are as the application wrote them. */
export function fieldsOf(text: string): [name: string, value: string][] | undefined {
  if (!text.startsWith('{')) return undefined
  try {
    return members(text).map(([name, json]) => [
      printable(name),
      printable(json.startsWith('"') ? JSON.parse(json) : json),
    ])
  } catch {
    return undefined
  }
}

/** The RE2 pattern for a search, which is literal text or /a regular expression/. */
export function patternOf(search: string, level: string): string {
  if (/^\/.+\/$/.test(search)) return search.slice(1, -1)
  // A field of a JSON line is shown as name=value, so that text must find it too.
  if (search) return `(?i)${search.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&').replaceAll('=', '(=|": ?"?)')}`
  // The server selects the lines that may have the level, and `reaches` decides.
  const errors = String.raw`(?i)err|fatal|panic|crit|severe|emerg|[EF]\d{4} |(level|lvl|severity)\W+[ef56]`
  return level === 'warn' ? String.raw`${errors}|warn|W\d{4} |(level|lvl|severity)\W+[w4]` : level && errors
}

/** Merges lines by time, and drops those beyond the limits from the other end than `keep`. */
export function merge(held: Line[], added: Line[], keep: 'oldest' | 'newest'): Line[] {
  const all = held.concat(added).sort((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0))
  let size = 0
  for (let characters = 0; size < Math.min(all.length, maxLines) && characters < maxCharacters; size++) {
    characters += all.at(keep === 'oldest' ? size : -1 - size)?.text.length ?? 0
  }
  return keep === 'oldest' ? all.slice(0, size) : all.slice(all.length - size)
}

/**
 * Says where a search continues after the held lines, and which of its lines are new. Lines arrive in order only for
 * each node, so the search starts at the node that is furthest behind, with a margin for nodes without lines.
 */
export function resumeAfter(held: Line[]): { since: string | undefined; isNew(line: Line): boolean } {
  const newest = new Map(held.map((line) => [line.node, line.time]))
  const [behind] = [...newest.values()].sort()
  const margin = behind && new Date(Date.parse(behind) - 10_000).toISOString()
  const first = held[0]?.time
  return {
    since: margin && first && margin < first ? first : margin,
    isNew: (line) => line.time > (newest.get(line.node) ?? ''),
  }
}
