import type { ApiError } from '../../api/errors'

/** A syntax error. Lines and columns count from 1, and a column is a Unicode code point. */
export interface Mistake {
  line: number
  column: number
  message: string
}

export const mistakeOf = (error: ApiError | undefined) =>
  (error?.status as { syntaxError?: Mistake } | undefined)?.syntaxError

/** Splits the mistake's line around the word or character at its position. */
export function splitAt(text: string, { line, column }: Mistake): [before: string, at: string, after: string] {
  const characters = Array.from(text.split('\n')[line - 1] ?? '')
  const rest = characters.slice(column - 1).join('')
  const at = /^(\w+|.)/u.exec(rest)?.[0] ?? ' '
  return [characters.slice(0, column - 1).join(''), at, rest.slice(at.length)]
}
