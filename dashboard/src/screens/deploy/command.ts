import { shellWord } from '../edit/objects'
import { literal, references, shown } from './literal'

const pieces = /(\\\n)|(\s+)|'([^']*)'|"((?:\\[\s\S]|[^"\\])*)"|\\([\s\S])|([^\s'"\\]+)|[\s\S]/g

const unescaped = (text: string) => text.replace(/\\\n|\\(["\\$`])/g, '$1')

/** Splits a command into words as a shell does, but expands nothing. */
export function parseWords(text: string): { words: string[]; error?: string } {
  const words: string[] = []
  let inWord = false
  for (const [, continuation, space, single, double, escaped, bare] of text.matchAll(pieces)) {
    if (space) inWord = false
    if (space || continuation) continue
    const piece = single ?? escaped ?? bare ?? (double === undefined ? undefined : unescaped(double))
    if (piece === undefined) return { words, error: 'A closing quote is missing, or the text ends with a backslash.' }
    if (/^(&&?|\|\|?|\d?[<>].*)$|;$/.test(bare ?? '')) {
      return { words, error: `No shell runs this text. For ${bare}, put the whole command in sh -c '…'.` }
    }
    words.push((inWord ? words.pop() : '') + piece)
    inWord = true
  }
  return { words }
}

/** A text field has no carriage returns. */
const editable = (stored: string) => shown(stored).replace(/\r\n?/g, '\n')

export const formatWords = (stored: string[] = []) => stored.map((word) => shellWord(editable(word))).join(' ')

/** Returns a container's command or arguments. The words that the user has not changed stay as they are stored. */
export function toWords(text: string, stored: string[] = []): string[] {
  const kept = stored.flatMap(references)
  return parseWords(text).words.map(
    (word, i) => [...stored.slice(i, i + 1), ...stored].find((old) => editable(old) === word) ?? literal(word, kept),
  )
}
