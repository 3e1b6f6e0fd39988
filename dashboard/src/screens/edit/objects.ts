import { isScalar } from 'yaml'
import type { KubeObject, Ref } from '../../api/objects'
import { formatJson } from '../../lib/json'
import { applicationOf, driftWarning } from '../../objects/application'
import { hidden, isSecret, withoutSecretValues } from '../../objects/secrets'
import { declaredPart, lastApplied, toYaml } from '../../objects/yaml'
import { parseDocuments, readObjects } from './manifests'
import { equal, jsonPatch, merge } from './merge'

export type Secret = KubeObject & { data?: Record<string, string> }

/** The text with which the editor begins. */
export const editableText = (stored: KubeObject) => toYaml(declaredPart(withoutSecretValues(stored)))

/** Reads an edited object. Each field whose text is unchanged comes from the stored object, as do hidden values. */
export function readEdit(text: string, stored: KubeObject): KubeObject {
  const [edited, ...others] = readObjects(text)
  const identity = ({ apiVersion, kind, metadata }: KubeObject) => [
    apiVersion,
    kind,
    metadata?.namespace,
    metadata?.name,
  ]
  if (!edited || others.length > 0 || !equal(identity(edited), identity(stored))) {
    throw new Error('The text must contain one object, with its original apiVersion, kind, namespace and name.')
  }
  const untouched: KubeObject = parseDocuments(editableText(stored))[0]?.toJS()
  return merge(untouched, edited, declaredPart(stored)).merged
}

/** Shows or hides the stored values in the text of a Secret, and keeps everything that the user has typed. */
export function toggleValues(text: string, stored: Secret, show: boolean): string {
  const [document] = parseDocuments(text)
  const changes = Object.entries(stored.data ?? {}).flatMap(([key, value]) => {
    const node = document?.getIn(['data', key], true)
    if (!isScalar(node) || !node.range || node.value !== (show ? hidden : value)) return []
    return [{ range: node.range, insert: show ? toYaml(value).trimEnd() : hidden }]
  })
  return changes
    .sort((a, b) => b.range[0] - a.range[0])
    .reduce((result, { range: [from, to], insert }) => result.slice(0, from) + insert + result.slice(to), text)
}

/** Adds back what declaredPart omits. An update without the status would erase that of some custom resources. */
export function replacement(declared: KubeObject, stored: KubeObject & { status?: unknown }) {
  const { managedFields: _, labels, annotations, ownerReferences, finalizers, ...server } = stored.metadata ?? {}
  const metadata = { ...server, ...declared.metadata, resourceVersion: server.resourceVersion }
  const applied = annotations?.[lastApplied]
  if (applied) metadata.annotations = { ...metadata.annotations, [lastApplied]: applied }
  return { status: stored.status, ...declared, metadata }
}

/** Says what manages an object and may revert changes to it, if anything does. */
export function ownerWarning({ metadata = {} }: KubeObject): string | undefined {
  const { labels = {}, annotations = {}, ownerReferences = [], managedFields = [] } = metadata
  const controller = ownerReferences.find((owner) => owner.controller)
  if (controller) {
    return `The ${controller.kind} ${controller.name} controls this object, and may revert your changes or replace the object. Edit the ${controller.kind} instead.`
  }
  const application = applicationOf({ metadata })
  if (application) return driftWarning(application)
  const argo = annotations['argocd.argoproj.io/tracking-id']?.split(':')[0] ?? labels['argocd.argoproj.io/instance']
  if (argo || managedFields.some(({ manager }) => manager?.startsWith('argocd-'))) {
    return `Argo CD manages this object${argo ? ` in the application ${argo}` : ''}. The next sync may revert your changes, so make them in Git.`
  }
  const flux = labels['kustomize.toolkit.fluxcd.io/name'] ?? labels['helm.toolkit.fluxcd.io/name']
  if (flux)
    return `Flux manages this object through ${flux}. The next reconciliation may revert your changes, so make them in Git.`
  const release = annotations['meta.helm.sh/release-name']
  if (release || labels['app.kubernetes.io/managed-by'] === 'Helm') {
    return `Helm manages this object${release ? ` in the release ${release}` : ''}. The next upgrade may revert your changes, so change the chart's values instead.`
  }
  return undefined
}

export const shellWord = (word: string) => (/^[\w./:=,@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`)

/** Returns the command that makes the same change. It never contains the values of a Secret. */
export function editCommand({ resource, namespace, name }: Ref, before: KubeObject, after: KubeObject): string {
  const target = [resource, name, ...(namespace ? ['-n', namespace] : [])].map(shellWord).join(' ')
  const patch = formatJson(jsonPatch(declaredPart(before), declaredPart(after)))
  if (isSecret(before) || patch.length > 500) return `kubectl edit ${target}`
  return `kubectl patch ${target} --type json -p ${shellWord(patch)}`
}
