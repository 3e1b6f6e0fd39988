import { ApiError, toApiError } from '../../api/errors'
import { type RequestOf, rpc } from '../../api/http'
import { fieldManager, type KubeObject, type Ref } from '../../api/objects'
import { formatJson, parseJson } from '../../lib/json'

const method = 'muster.edit.v1.EditService/Apply'

export interface Change {
  ref: Ref
  before?: KubeObject
  after: KubeObject
  created: boolean
}

export interface Outcome {
  changes: Change[]
  warnings: string[]
}

/** Applies objects in one transaction. An error names the object that the server rejected. */
export async function apply(objects: KubeObject[], options: RequestOf<typeof method>): Promise<Outcome> {
  const body = { ...options, fieldManager, objects: objects.map(formatJson) }
  const { results, warnings } = await rpc(method, body).catch((cause) => {
    const { code, message, status } = toApiError(cause)
    const named = message.replace(
      /^operation (\d+)/,
      (_, i) => `${objects[i]?.kind} ${objects[i]?.metadata?.name ?? ''}`,
    )
    const unknown = !options.dryRun && (code === 0 || code === 504)
    throw new ApiError(code, unknown ? `${named} Either all objects or none were changed.` : named, status)
  })
  const changes = results.map(({ resource, created, ...json }): Change => {
    const after: KubeObject = parseJson(json.after)
    const { namespace, name = '' } = after.metadata ?? {}
    return {
      ref: { resource, namespace, name },
      created,
      after,
      before: json.before ? parseJson<KubeObject>(json.before) : undefined,
    }
  })
  return { changes, warnings: [...new Set(warnings)] }
}
