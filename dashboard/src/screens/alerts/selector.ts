/** Reads the arguments of `muster alerts silence`: at most one ID or name, and labels. It throws if no alert can match. */
export function parseSelector(text: string): { alert: string; labels: Record<string, string> } {
  const labels = new Map<string, string>()
  let alert = ''
  for (const word of text.match(/(?:[^\s,"]|"[^"]*")+/g) ?? []) {
    const [, name, value] = /^(\w+)="?([^"~][^"]*)"?$/.exec(word) ?? []
    if (name && value && !labels.has(name)) labels.set(name, value)
    else if (!alert && !word.includes('=')) alert = word
    else throw new Error(`No alert can match ${word}. Enter one name, and labels as LABEL=VALUE, without patterns.`)
  }
  if (text.trim() && !alert && labels.size === 0) throw new Error('Enter a name or labels, or clear the field.')
  return { alert, labels: Object.fromEntries(labels) }
}
