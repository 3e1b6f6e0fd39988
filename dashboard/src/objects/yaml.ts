import { Document, type ScalarTag, visit } from 'yaml'
import type { KubeObject } from '../api/objects'

export const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration'

const tag = (name: string, test: RegExp, resolve: ScalarTag['resolve']): ScalarTag => ({
  tag: `tag:yaml.org,2002:${name}`,
  default: true,
  test,
  resolve,
})

const unrepresentable = 'The cluster cannot store this number exactly. Put it in quotes if it is a string.'

function integer(text: string, onError: (message: string) => void) {
  const digits = text.replace(/^[-+]|_/g, '').replace(/^0(?=[0-7]+$)/, '0o')
  const value = BigInt(digits) * (text.startsWith('-') ? -1n : 1n)
  const rounded = Number(value)
  // Beyond 64 bits, the server stores a float.
  if (BigInt.asIntN(64, value) !== value && String(rounded) !== String(value)) onError(unrepresentable)
  return Number.isSafeInteger(rounded) ? rounded : value
}

function float(text: string, onError: (message: string) => void) {
  const value = Number(text.replaceAll('_', ''))
  if (!Number.isFinite(value)) onError(unrepresentable)
  return value
}

/** The scalars of kubectl's parser: YAML 1.1 without dates and base-60 numbers, and with 0o for octal numbers. */
export const scalars = [
  tag('null', /^(?:~|[Nn]ull|NULL)?$/, () => null),
  tag('bool', /^(?:[Yy]|[Yy]es|YES|[Tt]rue|TRUE|[Oo]n|ON)$/, () => true),
  tag('bool', /^(?:[Nn]|[Nn]o|NO|[Ff]alse|FALSE|[Oo]ff|OFF)$/, () => false),
  tag('int', /^[-+]?(?:\d[\d_]*|0[xX][\da-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+)$/, integer),
  tag('float', /^[-+]?(?:\.\d+|\d[\d_]*(?:\.[\d_]*)?)(?:[eE][-+]?\d+)?$/, float),
  tag('float', /^(?:[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/, float),
]

/** Without quotes, these strings would be read back differently or rejected. */
const fragile = /^\s*$|^\n*[ \t]|^<<$/

/** kubectl's parser rejects these characters, or reads them as line breaks, unless they are escaped. */
const unprintable = /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g

const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`

/** Formats an object so that kubectl, and any YAML 1.1 parser, reads the same object. */
export function toYaml(object: unknown): string {
  const document = new Document(object, { version: '1.1', compat: scalars, aliasDuplicateObjects: false })
  // The tag for merge keys would write the string "<<" without quotes.
  document.schema.tags = document.schema.tags.filter(({ tag }) => !tag.endsWith(':merge'))
  visit(document, {
    Scalar(_, node) {
      if (typeof node.value !== 'string') return
      if (fragile.test(node.value) || node.value.search(unprintable) >= 0) node.type = 'QUOTE_DOUBLE'
    },
  })
  return document.toString({ lineWidth: 0, indentSeq: false, doubleQuotedAsJSON: true }).replace(unprintable, escaped)
}

/** Returns an object without what the server maintains: its status, managed fields, versions and timestamps. */
export function declaredPart(object: KubeObject): KubeObject {
  const { apiVersion, kind, metadata = {}, status: _status, ...rest } = object as KubeObject & { status?: unknown }
  const { name, namespace, labels, ownerReferences, finalizers } = metadata
  const { [lastApplied]: _applied, ...annotations } = metadata.annotations ?? {}
  const declared = {
    name,
    namespace,
    labels,
    ...(Object.keys(annotations).length > 0 && { annotations }),
    ownerReferences,
    finalizers,
  }
  return { apiVersion, kind, metadata: declared, ...rest }
}
