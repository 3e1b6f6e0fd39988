import type { Pod } from 'kubernetes-types/core/v1'
import { expect, test } from 'vitest'
import { check, complete, type Form, fieldNames, manifests } from './application'
import { type Observed, siteUrl, steps } from './steps'

const empty = Object.fromEntries(fieldNames.map((name) => [name, ''])) as Form
const form = (fields: Partial<Form>) => complete({ ...empty, image: 'nginx', ...fields }, 'default')
const object = (fields: Partial<Form>, kind: string) => manifests(form(fields), false).find((o) => o.kind === kind)

test.each([
  ['nginx:1.29', 'nginx'],
  [`registry.example.com:5000/team/my_shop.v2:1@sha256:${'a'.repeat(64)}`, 'my-shop-v2'],
  ['2048-game', 'game'],
])('derives the name of %s', (image, name) => {
  expect(form({ image }).name).toBe(name)
  expect(check(form({ image }))).toEqual({})
})

test.each<Partial<Form>>([
  { image: 'docker run nginx' },
  { port: '65536' },
  { name: '1st' },
  { domain: 'shop.example.com/path' },
  { domain: '10.0.0.1' },
  { volume: 'data' },
  { env: 'A=1\nB' },
])('rejects %o', (fields) => {
  expect(Object.keys(check(form(fields)))).toEqual(Object.keys(fields))
})

test('requests a certificate only for a public domain', () => {
  expect(object({ domain: 'https://Shop.muster.io/' }, 'Ingress')).toHaveProperty('spec.tls.0.hosts', [
    'shop.muster.io',
  ])
  expect(object({ domain: 'shop.test' }, 'Ingress')).not.toHaveProperty('spec.tls')
})

test('publishes a node port without a domain, but not for a database', () => {
  expect(object({}, 'Service')).toHaveProperty('spec.type', 'NodePort')
  expect(object({ image: 'postgres:18' }, 'Service')).toHaveProperty('spec.type', 'ClusterIP')
})

test('never runs two pods on one volume', () => {
  expect(object({ replicas: '3' }, 'Deployment')).toHaveProperty('spec.strategy.rollingUpdate.maxUnavailable', 0)
  expect(object({ replicas: '3', volume: '/data' }, 'Deployment')).toMatchObject({
    spec: { replicas: 1, strategy: { type: 'Recreate' } },
  })
})

test('creates the objects that the random test of stateful applications deploys', async () => {
  const objects = manifests(form({ image: 'db:1', port: '5432', volume: '/var/lib/db/data' }), false)
  const documents = objects.map((o) => `---\n${JSON.stringify(o, null, 2)}\n`).join('')
  await expect(documents).toMatchFileSnapshot('../../../../integration/sim/stateful/testdata/form.yaml')
})

test('passes environment values literally', () => {
  expect(object({ env: '# note\nA=b=$$c' }, 'Deployment')).toHaveProperty('spec.template.spec.containers.0.env', [
    { name: 'A', value: 'b=$$$$c' },
  ])
})

const observe = (...pods: Pod[]): Observed => ({
  deployment: object({}, 'Deployment') as Observed['deployment'],
  service: { spec: { ports: [{ port: 80, nodePort: 30080 }] } },
  pods,
  events: [],
  hasCertificate: false,
  now: 60_000,
})

const pod = (state: object): Pod => ({
  spec: { nodeName: 'n', containers: [] },
  status: {
    hostIP: 'fd00::1',
    containerStatuses: [{ name: 'c', image: '', imageID: '', ready: false, restartCount: 0, state }],
  },
})

test.each([
  [{ status: { conditions: [{ type: '', status: '', reason: 'Unschedulable', message: 'no CPU' }] } }, 0, 'no CPU'],
  [pod({ waiting: { reason: 'ImagePullBackOff', message: 'not found' } }), 1, 'cannot pull nginx'],
  [pod({ terminated: { exitCode: 3 } }), 2, 'code 3'],
  [pod({ running: { startedAt: new Date(0).toISOString() } }), 2, 'port 80'],
])('names the cause of failure %#', (failing, index, cause) => {
  expect(steps(observe(failing))[index]).toMatchObject({ state: 'failed', detail: expect.stringContaining(cause) })
})

test('later steps wait', () => {
  const observed = observe(pod({ waiting: { reason: 'ContainerCreating' } }))
  expect(steps(observed).map(({ state }) => state)).toEqual(['done', 'running', 'waiting'])
  expect(siteUrl(observed)).toBe('http://[fd00::1]:30080')
})

test('creates a Secret for secret variables, and restarts nothing', () => {
  const objects = manifests(form({ secrets: 'KEY="é"', memory: '64Mi' }), false)
  expect(objects.map(({ metadata }) => metadata?.name)).toEqual(['nginx-env', 'nginx', 'nginx'])
  expect(objects[0]).toHaveProperty('data', { KEY: 'w6k=' })
  expect(objects[2]).not.toHaveProperty('spec.template.metadata.annotations')
  expect(objects[2]).toHaveProperty('spec.template.spec.containers.0.resources', {
    requests: { cpu: '100m', memory: '64Mi' },
    limits: { memory: '64Mi' },
  })
})
