// Connects with a kubeconfig file that Muster has written.
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { type ChannelCredentials, credentials, Metadata } from '@grpc/grpc-js'
import { parse } from 'yaml'
import type { ObjectServiceClient } from './generated/muster/api/v1/ObjectService.js'
import { muster } from './protos.js'

type User = { token: string } | { 'client-certificate-data': string; 'client-key-data': string }

interface Cluster {
  'certificate-authority-data': string
  extensions?: { name: string; extension: { grpc: [string, ...string[]] } }[]
}

interface Kubeconfig {
  'current-context': string
  contexts: { name: string; context: { cluster: string; user: string } }[]
  clusters: { name: string; cluster: Cluster }[]
  users: { name: string; user: User }[]
}

function find<T extends { name: string }>(entries: T[] | undefined, name: string): T {
  const found = entries?.find((entry) => entry.name === name)
  if (!found) throw new Error(`the kubeconfig has no entry ${name}; use a file that Muster has written`)
  return found
}

function credentialsOf(cluster: Cluster, user: User): ChannelCredentials {
  const decode = (data: string) => Buffer.from(data, 'base64')
  const ca = decode(cluster['certificate-authority-data'])
  if (!('token' in user)) {
    return credentials.createSsl(ca, decode(user['client-key-data']), decode(user['client-certificate-data']))
  }
  const metadata = new Metadata()
  metadata.set('authorization', `Bearer ${user.token}`)
  const token = credentials.createFromMetadataGenerator((_, done) => done(null, metadata))
  return credentials.createSsl(ca).compose(token)
}

export function connect(): ObjectServiceClient {
  const config: Kubeconfig = parse(readFileSync(process.env.KUBECONFIG || `${homedir()}/.kube/config`, 'utf8'))
  const { context } = find(config.contexts, config['current-context'])
  const { cluster } = find(config.clusters, context.cluster)
  const { user } = find(config.users, context.user)
  const { extension } = find(cluster.extensions, 'github.com/musterhq/muster')
  return new muster.api.v1.ObjectService(extension.grpc[0], credentialsOf(cluster, user), {
    'grpc.ssl_target_name_override': 'kubernetes', // Every server's certificate has this name.
    'grpc.max_receive_message_length': 64 << 20,
  })
}
