import { autocompletion, type Completion, type CompletionContext } from '@codemirror/autocomplete'
import { linter } from '@codemirror/lint'
import { type EditorView, hoverTooltip } from '@codemirror/view'
import { resources } from '../../api/discovery'
import { request } from '../../api/http'
import { type Finding, parseDocuments, syntaxErrors } from './manifests'
import { item, locate, type Schema, Schemas, validate } from './schema'

const cache = new Map<string, Promise<unknown>>()

/** Shares a response for 30 seconds. Without the response, the editor works but offers no help. */
function cached<T>(path: string) {
  if (!cache.has(path)) {
    const response = request(path).catch(() => undefined)
    cache.set(path, response)
    setTimeout(() => cache.delete(path), 30_000)
  }
  return cache.get(path) as Promise<T | undefined>
}

async function load(apiVersion: string, kind: string) {
  const index = await cached<{ paths: Record<string, { serverRelativeURL: string }> }>('/openapi/v3')
  const url = index?.paths[`${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`]?.serverRelativeURL
  const found = url?.startsWith('/openapi/') ? await cached<{ components?: { schemas?: object } }>(url) : undefined
  const schemas = new Schemas({ ...found?.components?.schemas })
  return { schemas, root: schemas.kind(apiVersion, kind) }
}

function typeName(schemas: Schemas, schema: Schema | undefined): string {
  return schema?.type === 'array' ? `${typeName(schemas, schemas.child(schema, item))}[]` : (schema?.type ?? '')
}

async function complete({ state, pos, explicit }: CompletionContext) {
  const place = locate(state.doc.toString(), pos)
  if (!place || (!explicit && !place.word && !place.inValue)) return null
  const { apiVersion, kind, path, word, inValue, column } = place
  const offer = (options: Completion[]) => ({ from: pos - word.length, options, validFor: /^[\w./-]*$/ })
  if (inValue && ['kind', 'apiVersion'].includes(path.join('.'))) {
    const all = [...(await resources().catch(() => [])).values()].filter(({ verbs }) => verbs.includes('patch'))
    if (path[0] === 'apiVersion') return offer([...new Set(all.map((r) => r.apiVersion))].map((label) => ({ label })))
    return offer(
      all
        .filter((r) => !apiVersion || r.apiVersion === apiVersion)
        .map((r) => ({
          label: r.kind,
          detail: r.apiVersion,
          apply: apiVersion ? r.kind : `${r.kind}\napiVersion: ${r.apiVersion}`,
        })),
    )
  }
  const { schemas, root } = await load(apiVersion, kind)
  const schema = path.reduce(schemas.child, root ?? { properties: { apiVersion: {}, kind: {} } })
  if (inValue || schema?.enum) {
    return offer((schema?.enum ?? (schema?.type === 'boolean' ? [true, false] : [])).map((v) => ({ label: `${v}` })))
  }
  const hasColon = /^[\w./-]*:/.test(state.sliceDoc(pos, state.doc.lineAt(pos).to))
  const newline = `:\n${' '.repeat(column)}`
  return offer(
    Object.keys(schema?.properties ?? {}).map((label) => {
      const field = schemas.child(schema, label)
      const suffix = field?.type === 'object' ? `${newline}  ` : field?.type === 'array' ? `${newline}- ` : ': '
      return {
        label,
        detail: typeName(schemas, field),
        info: field?.description,
        apply: hasColon ? label : label + suffix,
        boost: schema?.required?.includes(label) ? 1 : 0,
      }
    }),
  )
}

async function hover({ state }: EditorView, pos: number) {
  const line = state.doc.lineAt(pos)
  const end = line.from + (/^[ -]*[\w./-]+(?=:)/.exec(line.text)?.[0].length ?? -1)
  const place = pos <= end && locate(state.doc.toString(), end)
  if (!place || pos < end - place.word.length) return null
  const { schemas, root } = await load(place.apiVersion, place.kind)
  const schema = [...place.path, place.word].reduce(schemas.child, root)
  if (!schema) return null
  const dom = Object.assign(document.createElement('div'), { className: 'field-help' })
  const title = Object.assign(document.createElement('code'), {
    textContent: `${place.word}: ${typeName(schemas, schema)}`,
  })
  dom.append(title, schema.description ?? '')
  return { pos: end - place.word.length, end, create: () => ({ dom }) }
}

async function lint({ state }: EditorView, withSchemas: boolean): Promise<Finding[]> {
  const found = parseDocuments(state.doc.toString()).map(async (document) => {
    const errors = syntaxErrors(document)
    if (errors.length > 0 || !withSchemas) return errors
    const { schemas, root } = await load(String(document.get('apiVersion')), String(document.get('kind')))
    return root ? validate(document, schemas, root) : []
  })
  const clamp = (offset: number) => Math.min(offset, state.doc.length)
  return (await Promise.all(found)).flat().map((f) => ({ ...f, from: clamp(f.from), to: clamp(f.to) }))
}

/** Completion, help and errors from the cluster's OpenAPI schemas. */
export const assist = [
  autocompletion({ override: [complete], icons: false }),
  hoverTooltip(hover, { hideOnChange: true }),
  linter((view) => lint(view, true), { delay: 400 }),
]

/** Only the errors of YAML itself. */
export const syntaxCheck = linter((view) => lint(view, false), { delay: 400 })
