import type { Deployment } from 'kubernetes-types/apps/v1'
import type { Namespace, PersistentVolumeClaim, Service } from 'kubernetes-types/core/v1'
import type { KubeObject } from '../../api/objects'
import { checkSettings, configure, messages, settingNames, trimmed } from './settings'
import { checkSite, completeSite, dnsLabel, newIngress, within } from './site'
import { secretName } from './target'

export const fieldNames = [
  ...settingNames,
  ...(['port', 'name', 'domain', 'nodePort', 'volume', 'size', 'namespace', 'replicas', 'https', 'issuer'] as const),
]

/** The fields of the form for a new application. Checkboxes are "yes" or "no". */
export type Form = Record<(typeof fieldNames)[number], string>

export const nameLabel = 'app.kubernetes.io/name'

/** The ports of common databases and brokers, which are not published unless the user asks for that. */
const privatePorts: Record<string, string> = {
  postgres: '5432',
  mysql: '3306',
  mariadb: '3306',
  redis: '6379',
  valkey: '6379',
  mongo: '27017',
  memcached: '11211',
  rabbitmq: '5672',
}

const nameOf = (image: string) =>
  (image.split('@')[0]?.split('/').pop()?.split(':')[0] ?? '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^[^a-z]+/, '')
    .slice(0, 50)
    .replace(/-$/, '')

/** Cleans the fields, and fills the empty ones with their defaults. */
export function complete(typed: Form, defaultNamespace: string): Form {
  const form = trimmed(typed)
  const base = nameOf(form.image)
  const port = form.port || (Object.hasOwn(privatePorts, base) && privatePorts[base]) || '80'
  return {
    ...form,
    ...completeSite({ ...form, port }),
    name: form.name || base,
    nodePort: form.nodePort || (Object.values(privatePorts).includes(port) ? 'no' : 'yes'),
    size: form.size || '1',
    namespace: form.namespace || defaultNamespace,
    replicas: form.volume ? '1' : form.replicas || '1',
  }
}

/** Returns a message for each field of a completed form that is not valid. */
export function check(form: Form): Partial<Form> {
  const { image, name, volume, size, namespace, replicas } = form
  return messages({
    ...checkSettings(form),
    ...checkSite(form),
    name:
      image &&
      !(dnsLabel.test(name) && /^[a-z]/.test(name)) &&
      'Use up to 63 lowercase letters, digits and hyphens, and start with a letter.',
    volume: volume && !/^\/[^\s:]+$/.test(volume) && 'Enter an absolute path such as /data.',
    size: volume && !within(size, 100_000) && 'Enter a whole number.',
    namespace: !dnsLabel.test(namespace) && 'Use up to 63 lowercase letters, digits and hyphens.',
    replicas: !within(replicas, 1000) && 'Enter a number from 1 to 1000.',
  })
}

function deployment(form: Form, metadata: KubeObject['metadata'], labels: Record<string, string>): Deployment {
  const container = {
    name: form.name,
    image: form.image,
    ports: [{ name: 'main', containerPort: Number(form.port) }],
    resources: { requests: { cpu: '100m', memory: '128Mi' } },
    // An HTTP probe would fail for an application that responds to / with 401 or 404, or that is not a web server.
    readinessProbe: { tcpSocket: { port: 'main' }, periodSeconds: 2 },
    // A terminating pod keeps serving until the proxies have stopped sending requests to it.
    lifecycle: { preStop: { sleep: { seconds: 3 } } },
    ...(form.volume && { volumeMounts: [{ name: 'data', mountPath: form.volume }] }),
  }
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: {
      replicas: Number(form.replicas),
      // Two pods must not write to the same volume.
      strategy: form.volume
        ? { type: 'Recreate' }
        : { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 0, maxSurge: '25%' } },
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          // The Service would otherwise set variables such as SHOP_PORT, which the application may also read.
          enableServiceLinks: false,
          containers: [container],
          ...(form.volume && { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: form.name } }] }),
        },
      },
    },
  }
}

/** Returns the objects of a completed form, in the order in which they must be created. */
export function manifests(form: Form, newNamespace: boolean): KubeObject[] {
  const { name, namespace, domain } = form
  const labels = { [nameLabel]: name }
  const metadata = { name, namespace, labels }
  const space: Namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } }
  const claim: PersistentVolumeClaim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata,
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: `${form.size}Gi` } } },
  }
  const service: Service = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: {
      type: !domain && form.nodePort === 'yes' ? 'NodePort' : 'ClusterIP',
      selector: labels,
      ports: [{ name: 'main', port: Number(form.port), targetPort: 'main' }],
    },
  }
  const bare = {
    workload: deployment(form, metadata, labels),
    container: name,
    secrets: [],
    foreignUses: [],
    variablesSecret: secretName(name, name),
  }
  const { workload, secrets } = configure(bare, form)
  const ingress = newIngress(metadata, { name, port: { name: 'main' } }, form)
  const all = [newNamespace && space, secrets, form.volume && claim, service, workload, domain && ingress]
  return all.flatMap((object): KubeObject | KubeObject[] => object || [])
}
