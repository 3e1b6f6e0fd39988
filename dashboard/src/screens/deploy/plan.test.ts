import type { Container, Secret, Service } from 'kubernetes-types/core/v1'
import type { Ingress, IngressSpec } from 'kubernetes-types/networking/v1'
import { expect, test } from 'vitest'
import type { Workload } from '../applications/workload'
import { jsonPatch } from '../edit/merge'
import { checkValues, completeValues, plan, readValues, type Values } from './plan'
import { anotherDomain, needsIssuer } from './routing'
import { workloadUses } from './sharing'
import type { Snapshot } from './snapshot'
import { containerOf, secretName } from './target'

const labels = { app: 'web' }

const container: Container = {
  name: 'web',
  image: 'ghcr.io/shop/web:1',
  args: ['--host=$(IP)', 'a\r\nb'],
  ports: [{ name: 'http', containerPort: 8080 }],
  resources: { requests: { memory: '1Gi' }, limits: { memory: '2147483648', 'example.com/gpu': '1' } },
  envFrom: [{ secretRef: { name: 'bulk' }, prefix: 'B_' }, { configMapRef: { name: 'settings' } }],
  env: [
    { name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
    { name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } },
    { name: 'URL', value: 'http://$(IP)/$$x' },
    { name: 'EMPTY' },
    { name: 'odd name', value: ' "a"\r\n' },
  ],
}

const secret = (name: string, data: Secret['data']): Secret => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name },
  data,
})

const service: Service = {
  metadata: { name: 'web' },
  spec: { selector: labels, ports: [{ port: 9090 }, { name: 'http', port: 80, targetPort: 'http' }] },
}

const path = (name: string) => ({ path: `/${name}`, pathType: 'Prefix', backend: { service: { name } } })
const rule = (host: string, ...services: string[]) => ({ host, http: { paths: services.map(path) } })

function snapshot(spec?: IngressSpec, annotations?: Record<string, string>): Required<Snapshot> {
  const template = { metadata: { labels }, spec: { containers: [{ name: 'proxy' }, structuredClone(container)] } }
  const workload: Workload = {
    kind: 'Deployment',
    metadata: { name: 'web' },
    spec: { selector: { matchLabels: labels }, template },
  }
  const secrets = [secret('db', { password: 'b2xk', binary: '/w==' }), secret('bulk', { A: 'YQ==', B: 'Yg==' })]
  const ingresses: Ingress[] = spec ? [{ kind: 'Ingress', metadata: { name: 'site', annotations }, spec }] : []
  return {
    target: {
      workload,
      container: 'web',
      secrets,
      foreignUses: [],
      variablesSecret: secretName('web', 'web'),
    },
    routing: { workload, services: [service], ingresses },
  }
}

function edit(change: Partial<Values>, from = snapshot()) {
  const stored = readValues(from)
  const values = completeValues({ ...stored, ...change })
  expect(checkValues(values, stored, from)).toEqual({})
  return plan('deployments.apps', from, values)
}

/** Returns each changed path with its new value. */
function changes(change: Partial<Values>, from = snapshot()) {
  const operations = edit(change, from).edits.flatMap(({ ref, base, mine }) => jsonPatch(base, mine, ref.name))
  const short = (path: string) => path.replace('/spec/template', '').replace('/spec/containers/1', '')
  return Object.fromEntries(
    (operations as { path: string; value?: unknown }[]).map(({ path, value }) => [short(path), value]),
  )
}

const stored = readValues(snapshot())
const restarted = { 'web/metadata/annotations': { 'kubectl.kubernetes.io/restartedAt': expect.any(String) } }

test('shows no secret value, and changes only what the user has changed', () => {
  expect(stored).toMatchObject({
    env: 'URL=http://$(IP)/$x\nEMPTY=',
    secrets: 'B_A=(hidden)\nB_B=(hidden)\nPASSWORD=(hidden)',
  })
  expect(changes({})).toEqual({})
  expect(changes({ env: `# note\nEMPTY=''\nURL="http://$(IP)/$x"` })).toEqual({})
  expect(changes({ image: ' web:2 ' })).toEqual({ 'web/image': 'web:2' })
  expect(changes({ command: 'run', args: '' })).toEqual({ 'web/command': ['run'], 'web/args': [] })
  expect(changes({ memory: '' })).toEqual({ 'web/resources/limits/memory': undefined })
  expect(changes({ memory: '512Mi' })).toEqual({
    'web/resources/limits/memory': '512Mi',
    'web/resources/requests/memory': '512Mi',
  })
})

test('a changed variable keeps its references, and gains none', () => {
  expect(changes({ env: 'URL=https://$(IP)/$(EMPTY)\nEMPTY=$(IP)' })).toEqual({
    'web/env/2/value': 'https://$(IP)/$$(EMPTY)',
    'web/env/3/value': '$$(IP)',
  })
})

test('a changed secret variable restarts the pods, unless its value is the same', () => {
  const secrets = (old: string, text: string) => ({ secrets: stored.secrets.replace(old, text) })
  expect(changes(secrets('PASSWORD=(hidden)', 'PASSWORD=new'))).toEqual({ 'db/data/password': 'bmV3', ...restarted })
  expect(changes(secrets('PASSWORD=(hidden)', 'PASSWORD=old'))).toEqual({})
  expect(changes(secrets('B_A=(hidden)', ''))).toEqual({ 'bulk/data/A': undefined, ...restarted })
  expect(changes(secrets('PASSWORD=(hidden)', ''))).toEqual({ 'web/env': container.env?.toSpliced(1, 1) })
})

test('new secret variables, and those of an immutable Secret, go to a Secret of the application', () => {
  const from = snapshot()
  Object.assign(from.target.secrets[0] ?? {}, { immutable: true })
  expect(changes({ env: 'EMPTY=', secrets: 'B_A=(hidden)\nB_B=(hidden)\nPASSWORD=new\nURL=$$' }, from)).toEqual({
    'web/env/1/valueFrom/secretKeyRef/name': 'web-env',
    'web/env/1/valueFrom/secretKeyRef/key': 'PASSWORD',
    'web/env/2/value': undefined,
    'web/env/2/valueFrom': { secretKeyRef: { name: 'web-env', key: 'URL' } },
    'web-env': expect.objectContaining({ data: { PASSWORD: 'bmV3', URL: 'JCQ=' } }),
  })
})

const bulkUser = { name: 'job', envFrom: [{ secretRef: { name: 'bulk' } }] }
const usersOfBulk: Record<string, (target: Snapshot['target']) => unknown> = {
  'the Deployment api': (target) => {
    const api = { metadata: { name: 'api' }, spec: { template: { spec: { containers: [bulkUser] } } } }
    target.foreignUses = workloadUses('Deployment', api)
  },
  'the container job': ({ workload }) => workload.spec?.template?.spec?.containers.push(bulkUser),
  'the volume files': ({ workload }) =>
    Object.assign(workload.spec?.template?.spec ?? {}, {
      volumes: [{ name: 'files', secret: { secretName: 'bulk' } }],
    }),
}

test.each(Object.entries(usersOfBulk))('neither changes nor deletes a key that %s uses', (user, share) => {
  const from = snapshot()
  share(from.target)
  const { edits, warnings } = edit({ secrets: stored.secrets.replace('B_A=(hidden)', 'B_A=new') }, from)
  expect(edits.map(({ ref }) => ref.name)).toEqual(['web', 'web-env'])
  expect(warnings).toEqual([expect.stringContaining(user)])
  const removed = { ...stored, secrets: stored.secrets.replace('B_A=(hidden)', '') }
  expect(checkValues(removed, stored, from).secrets).toContain(user)
  expect(changes({ secrets: stored.secrets.replace('B_A=(hidden)', 'B_A=a') }, from)).toEqual({})
})

test('a variable does not overwrite the key of another variable', () => {
  const from = snapshot()
  const valueFrom = { secretKeyRef: { name: 'web-env', key: 'A' } }
  Object.assign(containerOf(from.target), { envFrom: [], env: ['A', 'B'].map((name) => ({ name, valueFrom })) })
  from.target.secrets.push(secret('web-env', { A: 'b2xk' }))
  expect(changes({ secrets: 'A=new\nB=(hidden)' }, from)).toEqual({
    'web/env/0/valueFrom/secretKeyRef/key': 'A-2',
    'web-env/data/A-2': 'bmV3',
  })
})

test('a plain variable overrides envFrom before its first user, and deletes no key', () => {
  const from = snapshot()
  const user = { name: 'URL', value: '$(B_A)' }
  containerOf(from.target).env = [user]
  expect(changes({ env: 'URL=$(B_A)\nB_A=x', secrets: 'B_B=(hidden)' }, from)).toEqual({
    'web/env': [{ name: 'B_A', value: 'x' }, user],
  })
  containerOf(from.target).env = [{ name: 'B_A', value: 'x' }]
  expect(edit({ env: '' }, from).warnings).toEqual([expect.stringContaining('B_A stays set')])
})

test.each<Partial<Values>>([
  { secrets: 'RENAMED=(hidden)' },
  { secrets: 'PASSWORD=(hidden)new' },
  { secrets: 'URL=twice' },
  { env: 'MOVED=(hidden)' },
  { memory: '512' },
  { memory: '512m' },
  { cpu: '0' },
  { image: '' },
  { domain: 'a b' },
])('rejects %o', (change) => {
  expect(Object.keys(checkValues(completeValues({ ...stored, ...change }), stored, snapshot()))).toEqual(
    Object.keys(change),
  )
})

test('a first domain uses the Service that leads to the port, or gets a new Service', () => {
  const backend = 'mine.spec.rules.0.http.paths.0.backend.service'
  expect(edit({ domain: 'a.test' }).edits[0]).toHaveProperty(backend, { name: 'web', port: { number: 80 } })
  const [created, ingress] = edit({ domain: 'a.test', port: '81' }).edits
  expect(created).toMatchObject({ base: undefined, mine: { spec: { selector: labels } } })
  expect(ingress).toHaveProperty(backend, { name: 'web-2', port: { number: 81 } })
})

test('a new domain takes the paths and the certificate along, and leaves other applications alone', () => {
  const tls = (...hosts: string[]) => [{ hosts, secretName: 'tls' }]
  const own = edit(
    { domain: 'b.test' },
    snapshot({ rules: [rule('a.test', 'web'), rule('c.test', 'web')], tls: tls('a.test') }),
  )
  expect(own.edits[0]).toHaveProperty('mine.spec', {
    rules: [rule('b.test', 'web'), rule('c.test', 'web')],
    tls: tls('b.test'),
  })
  expect(own.warnings).toEqual([expect.stringContaining('is not automatic')])
  const shared = snapshot({ rules: [rule('a.test', 'api', 'web')], tls: tls('a.test') })
  expect(edit({ domain: 'b.test' }, shared).edits[0]).toHaveProperty('mine.spec', {
    rules: [rule('a.test', 'api'), rule('b.test', 'web')],
    tls: tls('a.test', 'b.test'),
  })
  expect(changes({ domain: '' }, shared)).toEqual({ 'site/spec/rules/0/http/paths': [path('api')] })
  expect(changes({ domain: 'b.x.test' }, snapshot({ rules: [rule('a.x.test', 'web')], tls: tls('*.x.test') }))).toEqual(
    {
      'site/spec/rules/0/host': 'b.x.test',
    },
  )
})

test('changes any of several domains, and adds a domain behind the same annotations', () => {
  const tls = (...hosts: string[]) => [{ hosts, secretName: 'tls' }]
  const rules = [rule('a.test', 'api', 'web'), rule('b.test', 'web')]
  const choose = (choice: string) => {
    const from = snapshot({ rules, tls: tls('a.test') })
    return { ...from, routing: { ...from.routing, choice } }
  }
  expect(readValues(choose('b.test'))).toMatchObject({ domain: 'b.test', https: 'no' })
  expect(readValues(choose('gone.test'))).toMatchObject({ domain: 'a.test', https: 'yes' })
  expect(changes({ domain: 'c.test' }, choose('b.test'))).toEqual({ 'site/spec/rules/1/host': 'c.test' })
  expect(changes({ domain: '' }, choose('b.test'))).toEqual({ 'site/spec/rules': [rules[0]] })

  const adding = choose(anotherDomain)
  expect(changes({}, adding)).toEqual({})
  expect(changes({ domain: 'c.test', https: 'yes' }, adding)).toEqual({
    'site/spec/rules': [rules[0], rule('c.test', 'web'), rules[1]],
    'site/spec/tls/0/hosts': ['a.test', 'c.test'],
  })
  expect([adding, choose('b.test')].map(({ routing }) => needsIssuer(routing, 'c.test'))).toEqual([false, true])
  for (const from of [adding, choose('a.test')]) {
    const before = readValues(from)
    expect(checkValues(completeValues({ ...before, domain: 'b.test' }), before, from)).toHaveProperty('domain')
  }
})

test('warns that a first limit is also the request', () => {
  expect(edit({ cpu: '4', memory: '4Gi' }).warnings).toEqual([expect.stringContaining('no cpu request')])
})

test('turns HTTPS on and off, and deletes an Ingress that would be empty', () => {
  const [rules, annotations] = [[rule('a.test', 'web')], { 'muster.io/certificate': 'letsencrypt' }]
  const tls = [{ hosts: ['a.test'], secretName: 'site-tls' }]
  expect(changes({ https: 'yes' }, snapshot({ rules }))).toEqual({
    'site/metadata/annotations': annotations,
    'site/spec/tls': tls,
  })
  expect(changes({ https: 'no' }, snapshot({ rules, tls }, annotations))).toEqual({
    'site/metadata/annotations': undefined,
    'site/spec/tls': [],
  })
  expect(edit({ domain: '' }, snapshot({ rules }))).toMatchObject({ edits: [], deletions: [{ ref: { name: 'site' } }] })
})

test('other applications keep their certificates', () => {
  const tls = [{ hosts: ['a.test'], secretName: 'web-tls' }]
  const together = edit({ https: 'no' }, snapshot({ rules: [rule('a.test', 'web', 'api')], tls }))
  expect(together).toMatchObject({ edits: [], warnings: [expect.stringContaining('HTTPS stays on')] })

  const joined = edit({ domain: 'a.test' }, snapshot({ rules: [rule('b.test', 'web'), rule('a.test', 'api')], tls }))
  expect(joined.edits[0]).toHaveProperty('mine.spec.tls', tls)
  expect(joined.warnings[0]).toContain('already routes to another application')

  const apart = snapshot({ rules: [rule('a.test', 'web')], tls })
  apart.routing.ingresses.push({ metadata: { name: 'api' }, spec: { rules: [rule('a.test', 'api')] } })
  expect(edit({ domain: 'b.test' }, apart).edits[0]).toHaveProperty('mine.spec.tls.0.hosts', ['a.test', 'b.test'])
  expect(edit({ domain: '' }, apart).warnings).toEqual([expect.stringContaining('lose the certificate')])

  const added = edit({ domain: 'b.test', https: 'yes' }, snapshot({ rules: [rule('a.test', 'api')], tls }))
  expect(added.edits[0]).toHaveProperty('mine.spec.tls.0.secretName', 'web-tls-2')
})
