import type { Secret } from 'kubernetes-types/core/v1'
import { decodeBase64, encodeBase64 } from '../../lib/format'

export const secretType = 'kubernetes.io/dockerconfigjson'

const dockerHub = 'docker.io'
const configKey = '.dockerconfigjson'

interface DockerConfig {
  auths?: Record<string, { username?: string; password?: string; auth?: string } | null>
}

export interface Credentials {
  registry: string
  username: string
  password: string
}

/** Returns the host from which an image is pulled. */
export function registryOf(image: string): string {
  const [, host = ''] = /^([^/]*[.:][^/]*|localhost)\//.exec(image) ?? []
  return normalize(host) || dockerHub
}

/** Reduces a URL, or a key that docker login has written, to HOST[:PORT][/PATH]. */
export function normalize(server: string): string {
  const [name = '', ...path] = server
    .trim()
    .replace(/^\w+:\/\//, '')
    .split('/')
  const host = name.toLowerCase().replace(/^((index|registry-1)\.docker\.io|hub\.docker\.com)$/, dockerHub)
  return [host, ...path.filter((segment, i) => segment && (i > 0 || !/^v[12]$/.test(segment)))].join('/')
}

/** Whether a normalized registry could match an image. A tag or a digest could not. */
export const isRegistry = (registry: string) =>
  /^(localhost|[\w*-]+(\.[\w*-]+)+|[\w-]+(?=:)|\[[\da-f:]+\])(:\d+)?(\/[a-z\d._-]+)*$/.test(registry)

/** Whether a node tries the login of a registry for an image. */
export function covers(registry: string, image: string): boolean {
  const host = registryOf(image)
  const path = image.replace(/^([^/]*[.:][^/]*|localhost)\//, '')
  const [pattern = '', ...prefix] = registry.split('/')
  const hosts = new RegExp(`^${pattern.replace(/[^\w*]/g, '\\$&').replace(/\*+/g, '[^.:]*')}$`)
  return hosts.test(host) && path.startsWith(prefix.join('/'))
}

const configOf = ({ data }: Secret): DockerConfig =>
  data?.[configKey] ? (JSON.parse(decodeBase64(data[configKey])) ?? {}) : {}

/** Lists the logins in a Secret, without their passwords. A node ignores a Secret that it cannot parse, and so does this. */
export function loginsIn(secret: Secret): Omit<Credentials, 'password'>[] {
  try {
    return Object.entries(configOf(secret).auths ?? {}).map(([server, entry]) => ({
      registry: normalize(server),
      username: String(entry?.auth ? decodeBase64(entry.auth).replace(/:.*|^[^:]*$/s, '') : (entry?.username ?? '')),
    }))
  } catch {
    return []
  }
}

function rewrite(secret: Secret, registry: string, added: DockerConfig['auths']): Secret {
  const config = configOf(secret)
  const others = Object.entries(config.auths ?? {}).filter(([server]) => normalize(server) !== registry)
  const auths = { ...Object.fromEntries(others), ...added }
  return { ...secret, data: { ...secret.data, [configKey]: encodeBase64(JSON.stringify({ ...config, auths })) } }
}

/** Adds or replaces the login of a registry. The logins of other registries stay. */
export function withLogin(secret: Secret, { registry, username, password }: Credentials): Secret {
  const server = registry === dockerHub ? 'https://index.docker.io/v1/' : registry
  return rewrite(secret, registry, { [server]: { username, password, auth: encodeBase64(`${username}:${password}`) } })
}

export const withoutLogin = (secret: Secret, registry: string) => rewrite(secret, registry, {})
