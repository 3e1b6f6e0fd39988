import { type Document, isAlias, isMap, isScalar, isSeq, type ParsedNode } from 'yaml'
import type { Finding } from './manifests'

/** The parts of an OpenAPI v3 schema that the editor uses. */
export interface Schema {
  $ref?: string
  allOf?: Schema[]
  type?: string
  format?: string
  description?: string
  enum?: unknown[]
  default?: unknown
  required?: string[]
  items?: Schema
  properties?: Record<string, Schema>
  additionalProperties?: Schema | boolean
  'x-kubernetes-preserve-unknown-fields'?: boolean
  'x-kubernetes-embedded-resource'?: boolean
  'x-kubernetes-group-version-kind'?: { group: string; version: string; kind: string }[]
}

/** The step of a path that enters an item of a list. */
export const item = '[]'

/** The schemas of one API group version. */
export class Schemas {
  private readonly named: Record<string, Schema>

  constructor(named: Record<string, Schema>) {
    this.named = named
  }

  kind = (apiVersion: string, kind: string) =>
    Object.values(this.named).find((schema) =>
      schema['x-kubernetes-group-version-kind']?.some(
        (gvk) => gvk.kind === kind && (gvk.group ? `${gvk.group}/${gvk.version}` : gvk.version) === apiVersion,
      ),
    )

  /** Returns the schema of a field or an item, with its reference resolved. */
  child = (parent: Schema | undefined, step: string): Schema | undefined => {
    const { items, properties = {}, additionalProperties } = parent ?? {}
    const found = step === item ? items : Object.hasOwn(properties, step) ? properties[step] : additionalProperties
    if (typeof found !== 'object') return undefined
    const reference = (found.$ref ?? found.allOf?.[0]?.$ref)?.split('/').pop()
    return reference ? { ...this.named[reference], ...found } : found
  }
}

const articles: Record<string, string> = {
  object: 'a mapping',
  array: 'a list',
  string: 'a string',
  integer: 'an integer',
  number: 'a number',
  boolean: 'true or false',
}

function typeOf(node: ParsedNode) {
  if (!isScalar(node)) return isSeq(node) ? 'array' : 'object'
  return Number.isInteger(node.value) || typeof node.value === 'bigint' ? 'integer' : typeof node.value
}

/** Finds a name that differs in case, or by a typing error. */
function similar(name: string, names: string[]) {
  const a = name.toLowerCase()
  return names.find((other) => {
    const b = other.toLowerCase()
    let [start, end] = [0, 0]
    while (start < a.length && a[start] === b[start]) start++
    while (start + end < Math.min(a.length, b.length) && a.at(-1 - end) === b.at(-1 - end)) end++
    return Math.max(a.length, b.length) - start - end <= (a.length > 4 ? 2 : 1)
  })
}

/** Finds unknown and missing fields, and values of the wrong type. The dry run finds all other errors. */
export function validate(document: Document.Parsed, schemas: Schemas, root: Schema): Finding[] {
  const found: Finding[] = []
  const report = ({ range: [from, to] }: ParsedNode, message: string, severity: Finding['severity'] = 'error') => {
    found.push({ from, to, message, severity })
  }
  const check = (node: ParsedNode | null, schema: Schema | undefined, label?: ParsedNode): void => {
    if (!node || !schema || isAlias(node) || (isScalar(node) && node.value === null)) return
    const [actual, { type = actual, properties }] = [typeOf(node), schema]
    const at = isScalar(node) ? node : (label ?? node)
    if (actual !== type && !(actual === 'integer' && (type === 'number' || schema.format === 'int-or-string'))) {
      report(at, `Expected ${articles[type]}.${type === 'string' && isScalar(node) ? ' Put the value in quotes.' : ''}`)
    } else if (isScalar(node)) {
      if (schema.enum && !schema.enum.includes(node.value)) report(at, `Expected one of: ${schema.enum.join(', ')}.`)
    } else if (isSeq(node)) {
      for (const value of node.items) check(value, schemas.child(schema, item))
    } else {
      const open = schema['x-kubernetes-preserve-unknown-fields'] || schema['x-kubernetes-embedded-resource']
      const names = node.items.map(({ key }) => (isScalar(key) ? key.source : ''))
      node.items.forEach(({ key, value }, i) => {
        const name = names[i] ?? ''
        const child = schemas.child(schema, name)
        check(value, child, key)
        if (child || !properties || open || schema.additionalProperties || name === '<<') return
        const guess = similar(name, Object.keys(properties))
        report(key, `Unknown field "${name}".${guess ? ` Did you mean "${guess}"?` : ''}`)
      })
      const missing = schema.required?.filter((name) => !names.includes(name) && !properties?.[name]?.default)
      const anchor = label ?? node.items[0]?.key
      if (missing?.length && anchor && !names.includes('<<'))
        report(anchor, `A new object also needs ${missing.join(', ')}.`, 'warning')
    }
  }
  if (isMap(document.contents)) check(document.contents, root)
  return found
}

/** Describes a position. It relies on indentation, because the text is rarely valid YAML while the user types. */
export function locate(text: string, offset: number) {
  const before =
    text
      .slice(0, offset)
      .split(/^---.*$/m)
      .pop() ?? ''
  const document = before + text.slice(offset).split(/^---/m, 1)[0]
  const top = (name: string) => new RegExp(`^${name}: *["']?([\\w./-]+)`, 'm').exec(document)?.[1] ?? ''
  const lines = before.split('\n')
  const [, lead, key, word] = /^((?: |- )*)(?:([\w./-]+): +)?([\w./-]*)$/.exec(lines.pop() ?? '') ?? []
  if (lead === undefined || word === undefined) return undefined
  const path = key ? [key] : []
  let limit = lead.length
  for (const line of [lead, ...lines.reverse()]) {
    const [, indent = '', name] = /^((?: |- )*)(?:["']?([^\s#"':][^"':]*)["']?:(?: |$))?/.exec(line) ?? []
    // A dash may be in the same column as the key of its list.
    const steps = [...indent.matchAll(/-/g)].map(({ index }) => ({ step: item, column: index + 0.5 }))
    if (name) steps.push({ step: name, column: indent.length })
    for (const { step, column } of steps.reverse()) {
      if (column < limit) path.unshift(step)
      limit = Math.min(limit, column)
    }
  }
  return { apiVersion: top('apiVersion'), kind: top('kind'), path, word, inValue: !!key, column: lead.length }
}
