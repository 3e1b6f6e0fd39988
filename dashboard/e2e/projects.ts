// Creates projects for the tests. Git sources and Helm releases consist of the records that their tools write.
import { gzipSync } from 'node:zlib'
import { kubectl, muster } from './fixtures'

/** A value of every Helm release. */
export const helmPassword = 'correct-helm-password'

export const commit = '4f2a9c1d7e3b5a6f8c0d2e4b6a8c0e1f3a5b7c9d'

const image = 'shop.example/catalog:3.1.0'

interface Metadata {
  namespace: string
  name: string
  labels?: Record<string, string>
  annotations?: Record<string, string>
}

export const apply = (items: object[]) =>
  kubectl(['apply', '--server-side', '--validate=false', '-f', '-'], {
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  })

export const composeBlog = (namespace: string, ...args: string[]) =>
  muster(['compose', '-f', 'e2e/scenario/blog.compose.yaml', '--namespace', namespace, ...args])

export function deployment(metadata: Metadata, replicas = 1, nodeSelector = {}) {
  const labels = { ...metadata.labels, app: metadata.name }
  const template = { metadata: { labels }, spec: { nodeSelector, containers: [{ name: 'main', image }] } }
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { replicas, selector: { matchLabels: labels }, template },
  }
}

/** A workload that is healthy without a pod. */
function cronJob(metadata: Metadata) {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image }] } }
  return {
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    metadata,
    spec: { schedule: '0 0 29 2 *', jobTemplate: { spec: { template } } },
  }
}

export function helmRelease(namespace: string, name: string, workload: (metadata: Metadata) => object = deployment) {
  const chart = { metadata: { name: 'valkey', version: '3.0.4', appVersion: '8.1.1' } }
  const release = gzipSync(JSON.stringify({ name, chart, config: { password: helmPassword } })).toString('base64')
  const labels = { owner: 'helm', name, status: 'deployed', version: '2' }
  const metadata = { namespace, name: `sh.helm.release.v1.${name}.v2`, labels }
  const annotations = { 'meta.helm.sh/release-name': name, 'meta.helm.sh/release-namespace': namespace }
  return [
    { apiVersion: 'v1', kind: 'Secret', metadata, type: 'helm.sh/release.v1', stringData: { release } },
    workload({ namespace, name: `${name}-valkey`, annotations }),
  ]
}

/** A source that has deployed a Compose project. A suspended source has no pod. */
export function gitSource(namespace: string, name: string, project: string, { suspended = false, targets = {} } = {}) {
  const metadata = { namespace, name: `muster-git-${name}`, labels: { 'muster.io/git-source': name } }
  const settings = `url: https://git.example.com/team/${name}.git`
  const status = JSON.stringify({
    heartbeat: new Date(),
    suspended,
    commit: { id: commit, subject: 'Add the winter theme' },
    targets: { [`apps/${project}`]: { kind: 'Compose', state: 'Deployed', commit, project, namespace }, ...targets },
  })
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { settings, requests: `suspended: ${suspended}` } },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { ...metadata, name: `${metadata.name}.status` },
      data: { status },
    },
    deployment(metadata, suspended ? 0 : 1),
  ]
}

const service = (namespace: string, project: string, name: string): Metadata => ({
  namespace,
  name: `${project}-${name}`,
  labels: { 'app.kubernetes.io/managed-by': 'muster-compose', 'app.kubernetes.io/part-of': project },
})

function projectWithoutPods(namespace: string, name: string, index: number): object[] {
  const web = service(namespace, name, 'web')
  const annotations = { 'muster-compose/stopped': '{"replicas":1}' }
  if (index % 7 === 0) return [deployment({ ...web, annotations }, 0)]
  if (index % 4 === 0) return helmRelease(namespace, name, cronJob)
  return [cronJob(web), ...(index % 5 === 0 ? gitSource(namespace, name, name, { suspended: true }) : [])]
}

/** Creates 200 projects. Only blog, cache and platform in the namespace apps run pods. */
export function createManyProjects() {
  const teams = ['apps', 'customer-success-staging', 'finance', 'media', 'research']
  const names = ['wiki', 'photos', 'invoices', 'status-page', 'chat', 'quarterly-reporting-and-forecasts']
  const message = 'service api: image "api:" is not a valid reference'
  const targets = {
    'apps/api': { kind: 'Manifests', state: 'Failed', commit, failure: { cause: 'RenderFailed', message } },
  }
  const others = Array.from({ length: 197 }, (_, i) =>
    projectWithoutPods(`${teams[Math.floor(i / 40)]}`, `${names[i % names.length]}-${i}`, i),
  )
  apply([
    ...teams.map((name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })),
    ...helmRelease('apps', 'cache'),
    ...gitSource('apps', 'platform', 'forum', { targets }),
    deployment(service('apps', 'forum', 'web')),
    deployment(service('apps', 'forum', 'search'), 1, { disk: 'nvme' }),
    ...others.flat(),
  ])
  composeBlog('apps', 'up', '--wait', '--domain', 'web=blog.localhost')
  muster(['volume', 'snapshot', 'pvc/data', '-n', 'apps'])
}
