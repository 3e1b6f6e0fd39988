import { fromBase64 } from '../../lib/format'
import { toast } from '../../ui/Toasts'
import { reaches, toLine } from './lines'
import { type Query, search } from './useLogs'

const maxMebibytes = 64

/** Saves the selected lines byte for byte, including those that the view has not loaded. */
export async function download(query: Query, level: string) {
  const parts: Blob[] = []
  const full = new AbortController()
  let size = 0
  await search(
    query,
    ({ lines, warnings }) => {
      const part = new Blob(
        lines.flatMap((raw) => {
          const line = toLine(raw)
          return reaches(line, level) ? [`${line.time} ${line.pod}/${line.container} `, fromBase64(raw.text), '\n'] : []
        }),
      )
      parts.push(part)
      size += part.size
      if (size > maxMebibytes << 20) full.abort()
      for (const warning of warnings) toast(`The file is incomplete: ${warning}`, 'error')
    },
    full.signal,
  )
  if (full.signal.aborted) toast(`The file has only the first ${maxMebibytes} MiB. Select a shorter period.`, 'error')
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob(parts, { type: 'text/plain' }))
  link.download = `${query.pod || query.workload || query.namespace}.log`
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
