import type { Pod, Secret } from 'kubernetes-types/core/v1'
import { expect, test } from 'vitest'
import { covers, isRegistry, loginsIn, normalize, registryOf, withLogin, withoutLogin } from './config'
import { isReplaceable } from './pods'

const secret = (config: string): Secret => ({ data: { '.dockerconfigjson': btoa(config) } })

test.each([
  ['nginx:1.2', 'docker.io'],
  ['me/app', 'docker.io'],
  ['index.docker.io/me/app', 'docker.io'],
  ['localhost/a', 'localhost'],
  ['r:5000/a', 'r:5000'],
])('%s is pulled from %s', (image, registry) => expect(registryOf(image)).toBe(registry))

test.each([
  [' https://GHCR.io/ ', 'ghcr.io', true],
  ['https://index.docker.io/v1/', 'docker.io', true],
  ['hub.docker.com', 'docker.io', true],
  ['registry.example:5000/v2/team', 'registry.example:5000/team', true],
  ['ghcr.io/me/app:1', 'ghcr.io/me/app:1', false],
  ['dockerhub', 'dockerhub', false],
])('the input %s means %s', (input, registry, valid) => {
  expect(normalize(input)).toBe(registry)
  expect(isRegistry(registry)).toBe(valid)
})

test.each([
  ['docker.io', 'me/app:1', true],
  ['docker.io', 'ghcr.io/me/app', false],
  ['ghcr.io/me', 'ghcr.io/me/app', true],
  ['ghcr.io/you', 'ghcr.io/me/app', false],
  ['*.example.com', 'eu.example.com/app', true],
  ['example.com', 'example.com:5000/app', false],
])('a login for %s and the image %s: %s', (registry, image, used) => expect(covers(registry, image)).toBe(used))

test('a login replaces every spelling of its registry, and keeps the others', () => {
  const before = secret(`{"auths":{"docker.io":{"username":"old"},"quay.io":{"auth":"${btoa('bot:a:b')}"}}}`)
  const after = withLogin(before, { registry: 'docker.io', username: 'zoë', password: 'new' })
  const quay = { registry: 'quay.io', username: 'bot' }
  expect(loginsIn(after)).toEqual([quay, { registry: 'docker.io', username: 'zoë' }])
  expect(loginsIn(withoutLogin(after, 'docker.io'))).toEqual([quay])
})

test('a malformed Secret reveals nothing', () => {
  expect(loginsIn(secret('{'))).toEqual([])
  expect(loginsIn(secret(`{"auths":{"a.io":{"auth":"${btoa('token')}"}}}`))).toEqual([
    { registry: 'a.io', username: '' },
  ])
})

test('a waiting pod is replaced only if a new pod gets the login', () => {
  const named = (...names: string[]) => ({ imagePullSecrets: names.map((name) => ({ name })) })
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: '1', controller: true }]
  const pod = (...names: string[]): Pod => ({
    metadata: { ownerReferences },
    spec: { containers: [], ...named(...names) },
  })
  const account = named('older', 'logins')
  expect(isReplaceable(pod(), 'logins', account)).toBe(true)
  expect(isReplaceable(pod('older'), 'logins', account)).toBe(true)
  expect(isReplaceable(pod('own'), 'own', account)).toBe(true)
  expect(isReplaceable(pod('own'), 'logins', account)).toBe(false)
  expect(isReplaceable(pod(), 'own', account)).toBe(false)
  expect(isReplaceable({ ...pod(), metadata: {} }, 'logins', account)).toBe(false)
})
