import { structuredPatch } from 'diff'
import { useMemo } from 'react'
import type { KubeObject } from '../api/objects'
import { declaredPart, toYaml } from './yaml'
import './diff.css'

const lineLimit = 2000

/** The order of keys depends on where an object comes from, and is not a difference. A name comes first. */
function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys)
  if (!value || typeof value !== 'object') return value
  const entries = Object.entries(value).sort(([a], [b]) => (a === 'name' || (b !== 'name' && a < b) ? -1 : 1))
  return Object.fromEntries(entries.map(([key, field]) => [key, sortKeys(field)]))
}

const text = (object: KubeObject | undefined) => (object ? toYaml(sortKeys(declaredPart(object))) : '')

/** Shows how the declared part of an object changes. Omit before for a creation, and after for a deletion. */
export function Diff({ title, before, after }: { title: string; before?: KubeObject; after?: KubeObject }) {
  const [oldText, newText] = useMemo(() => [text(before), text(after)], [before, after])
  const lines = useMemo(() => {
    const patch = structuredPatch('', '', oldText, newText, '', '', { context: 3, timeout: 1000 })
    return patch?.hunks.flatMap((hunk, i) => [...(i > 0 || hunk.oldStart > 1 ? ['…'] : []), ...hunk.lines])
  }, [oldText, newText])
  return <DiffLines title={title} lines={lines} />
}

/** Shows lines that begin with "+", "-" or a space. Omit them if the objects could not be compared. */
export function DiffLines({ title, lines }: { title: string; lines: string[] | undefined }) {
  const total = (sign: string) => lines?.filter((line) => line.startsWith(sign)).length
  return (
    <figure className="diff">
      <figcaption className="row">
        <strong className="grow truncate">{title}</strong>
        {!lines ? (
          <span className="muted">Too many changes to compare</span>
        ) : lines.length === 0 ? (
          <span className="muted">No changes</span>
        ) : (
          <>
            <span className="diff-added number">+{total('+')}</span>
            <span className="diff-removed number">−{total('-')}</span>
          </>
        )}
      </figcaption>
      {!!lines?.length && (
        <pre>
          {lines.slice(0, lineLimit).map((line, i) => {
            const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span'
            return (
              // biome-ignore lint/suspicious/noArrayIndexKey: lines have no identity.
              <Line key={i}>{`${line.charAt(0)} ${line.slice(1)}`}</Line>
            )
          })}
          {lines.length > lineLimit && <span>… {lines.length - lineLimit} more lines</span>}
        </pre>
      )}
    </figure>
  )
}
