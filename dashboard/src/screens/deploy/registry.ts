import { decodeBase64, encodeBase64 } from '../../lib/format'
import { podTemplate } from '../applications/workload'
import { ensureSecret, type Target } from './target'

const dockerHub = 'docker.io'
const configKey = '.dockerconfigjson'

/** Returns the host from which an image is pulled. */
export function registryOf(image: string): string {
  const [, host = ''] = /^([^/]*[.:][^/]*|localhost)\//.exec(image) ?? []
  return /^((index|registry-1)\.docker\.io)?$/.test(host) ? dockerHub : host
}

/** Stores a login for an image's registry, and lets the pods use it. Logins for other registries stay. */
export function addCredentials(target: Target, image: string, username: string, password: string) {
  const name = target.registrySecret
  const secret = ensureSecret(target, name, 'kubernetes.io/dockerconfigjson')
  const stored = secret.data?.[configKey]
  const config: { auths?: object } = stored ? JSON.parse(decodeBase64(stored)) : {}
  const registry = registryOf(image)
  const server = registry === dockerHub ? 'https://index.docker.io/v1/' : registry
  const auths = { ...config.auths, [server]: { username, password, auth: encodeBase64(`${username}:${password}`) } }
  secret.data = { ...secret.data, [configKey]: encodeBase64(JSON.stringify({ ...config, auths })) }

  const pod = podTemplate(target.workload).spec
  const used = pod?.imagePullSecrets?.length ? pod.imagePullSecrets : target.inheritedPullSecrets
  if (pod && !used.some((other) => other.name === name)) pod.imagePullSecrets = [...used, { name }]
}
