import { type Document, isScalar, type ParsedNode, parseAllDocuments, visit } from 'yaml'
import type { KubeObject } from '../../api/objects'
import { hidden, isSecret } from '../../objects/secrets'
import { scalars } from '../../objects/yaml'

export type Fields = Record<string, unknown>

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** A message about a range of the text. */
export interface Finding {
  from: number
  to: number
  severity: 'error' | 'warning'
  message: string
}

/** Keys become strings, so 1 and "1" are duplicates. Each merge key is a different symbol. */
const sameKey = (a: ParsedNode, b: ParsedNode) =>
  isScalar(a) && isScalar(b) && typeof a.value !== 'symbol' && String(a.value) === String(b.value)

const options = { schema: 'failsafe', customTags: scalars, merge: true, uniqueKeys: sameKey, prettyErrors: false }

export const parseDocuments = (text: string): Document.Parsed[] =>
  parseAllDocuments(text, options).filter(
    ({ contents, errors }) => errors.length > 0 || (contents && !(isScalar(contents) && contents.value === null)),
  )

export function syntaxErrors(document: Document.Parsed): Finding[] {
  const found = [...document.errors, ...document.warnings].map(({ pos: [from, to], code, message }) => ({
    from,
    to,
    message: /IMPLICIT_KEY/.test(code) ? 'Expected "name: value". Check the colon and the indentation.' : message,
  }))
  visit(document, {
    Alias(_, alias) {
      const [from = 0, to = 0] = alias.range ?? []
      if (!alias.resolve(document)) found.push({ from, to, message: `There is no anchor &${alias.source} above.` })
    },
  })
  return found.map((finding) => ({ ...finding, severity: 'error' }))
}

export type Format = 'compose' | 'manifests'

/** Recognizes a text by its top-level keys, even if it has errors. A mixture has no format. */
export function formatOf(text: string): Format | undefined {
  const documents = parseDocuments(text)
  const isObject = (document: Document) => document.has('apiVersion') || document.has('kind')
  const isProject = (document: Document) => !isObject(document) && (document.has('services') || document.has('include'))
  const hasObjects = documents.some(isObject)
  if (hasObjects === documents.some(isProject)) return undefined
  return hasObjects ? 'manifests' : 'compose'
}

/** A custom resource can look like a List, but it has a name. */
const isList = (value: unknown): value is { items: unknown[] } =>
  isFields(value) &&
  String(value.kind).endsWith('List') &&
  Array.isArray(value.items) &&
  !(value as KubeObject).metadata?.name

/** Returns the objects in a text, with the items of Lists in place of the Lists. It throws at the first error. */
export function readObjects(text: string): KubeObject[] {
  const fail = (offset: number, message: string) => {
    throw new Error(`Line ${text.slice(0, offset).split('\n').length}: ${message}`)
  }
  return parseDocuments(text).flatMap((document) => {
    for (const { from, message } of syntaxErrors(document)) fail(from, message)
    const value: unknown = document.toJS()
    const start = document.contents?.range[0] ?? 0
    return (isList(value) ? value.items : [value]).map((object) => {
      if (isFields(object) && !object.kind && object.services)
        return fail(start, 'This is a Compose file. Deploy it separately, in the Compose form of the page Deploy.')
      if (!isFields(object) || !object.apiVersion || !object.kind || !isFields(object.metadata))
        return fail(start, 'An object needs apiVersion, kind and metadata.')
      // The server would store the placeholder as plain text, and undo cannot restore a Secret.
      if (isSecret(object) && Object.values(object.stringData ?? {}).includes(hidden))
        fail(start, `${hidden} under stringData would overwrite a value. Keep unchanged keys under data.`)
      return object
    })
  })
}

/** The kinds that other objects may need, in the order in which `muster apply` creates them. */
const first = `Namespace CustomResourceDefinition PriorityClass RuntimeClass StorageClass ResourceQuota LimitRange
  NetworkPolicy ServiceAccount Secret ConfigMap PersistentVolume PersistentVolumeClaim ClusterRole Role
  ClusterRoleBinding RoleBinding Service`.split(/\s+/)

const rank = ({ kind = '' }: KubeObject) => (first.includes(kind) ? first.indexOf(kind) : first.length)

/** Puts dependencies first, and removes the metadata that ties an exported object to its origin. */
export const prepare = (objects: KubeObject[]): KubeObject[] =>
  objects
    .toSorted((a, b) => rank(a) - rank(b))
    .map((object) => {
      const { uid, resourceVersion, generation, creationTimestamp, managedFields, ...metadata } = object.metadata ?? {}
      return { ...object, metadata }
    })

export const titleOf = ({ kind, metadata }: KubeObject) => `${kind} ${metadata?.name ?? metadata?.generateName ?? ''}`
