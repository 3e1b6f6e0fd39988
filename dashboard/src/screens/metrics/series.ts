import type { Series } from '../../api/metrics'

type Labels = Series['labels']

/** Names a series by the labels that are not omitted. */
export function nameOf(labels: Labels, omitted: Labels = {}): string {
  const shown = Object.entries(labels).filter(([name]) => !Object.hasOwn(omitted, name))
  return shown.map(([name, value]) => (name === '__name__' ? value : `${name}=${JSON.stringify(value)}`)).join(', ')
}

/** Returns the labels that several series all have, and that therefore distinguish none. */
export function commonLabels([first = {}, ...others]: Labels[]): Labels {
  if (others.length === 0) return {}
  const isCommon = ([name, value]: [string, string]) => others.every((labels) => labels[name] === value)
  return Object.fromEntries(Object.entries(first).filter(isCommon))
}

/** Summarizes series, and puts those with the largest magnitude first. */
export function rank(series: Series[]) {
  const summaries = series.map(({ labels, values }) => {
    const present = values.filter((value) => value !== null)
    const sorted = present.toSorted((a, b) => a - b)
    const magnitude = Math.max(-1, ...present.map(Math.abs))
    return { labels, values, name: nameOf(labels), min: sorted[0], max: sorted.at(-1), last: present.at(-1), magnitude }
  })
  return summaries.sort((a, b) => b.magnitude - a.magnitude)
}
