import { stringify } from 'yaml'
import type { KubeObject } from '../api/objects'

const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration'

/** Formats an object for reading. The API server reads YAML 1.1, in which strings such as "on" need quotes. */
export const toYaml = (object: unknown) =>
  stringify(object, { version: '1.1', lineWidth: 0, indentSeq: false, aliasDuplicateObjects: false })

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
