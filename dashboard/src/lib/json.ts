// JavaScript's numbers are exact only up to 2^53. In Kubernetes objects, a larger integer is a bigint.

/** Matches a string, a punctuation mark, or any other value of valid JSON. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g

/** Begins a string that stands for a bigint. It is random, so that no real string begins with it. */
const mark = `bigint-${Math.random()}-${Math.random()}:`

const isLarge = (token: string) => /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token))

/** Like JSON.parse, but exact. */
export function parseJson<T>(text: string): T {
  const rounded = JSON.parse(text)
  if (!/(?:^|[\s:,[-])\d{16}/.test(text)) return rounded
  const marked = text.replace(tokens, (token) => (isLarge(token) ? `"${mark}${token}"` : token))
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  )
}

/** Like JSON.stringify, which rejects a bigint. */
export const formatJson = (value: unknown): string =>
  JSON.stringify(value, (_, item) => (typeof item === 'bigint' ? mark + item : item)).replace(
    new RegExp(`"${mark}(-?\\d+)"`, 'g'),
    '$1',
  )

/** Returns the names of a JSON object with the text of their values, in order and with duplicates. It may throw. */
export function members(text: string): [name: string, json: string][] {
  JSON.parse(text)
  const found: [string, string][] = []
  let [depth, start, name, previous] = [0, 0, '', '']
  for (const { 0: token, index } of text.matchAll(tokens)) {
    if (depth === 1 && token === ':') [name, start] = [JSON.parse(previous), index + 1]
    if (depth === 1 && start > 0 && (token === ',' || token === '}'))
      found.push([name, text.slice(start, index).trim()])
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
    previous = token
  }
  return found
}
