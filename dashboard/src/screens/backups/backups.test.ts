import { expect, test } from 'vitest'
import type { backup } from '../../api/messages'
import { destinationOf, formOf } from './destination'
import { outcomeOf } from './outcome'

test.each([
  [{ served: '9' }, 'running'],
  [{ served: '9', problem: 'an earlier failure' }, 'running'],
  [{ running: 'server1' }, 'running'],
  [{}, 'passed'],
  [{ problem: 'own disk', fallback: 'own disk' }, 'passed'],
  [{ problem: 'the last backup failed' }, 'failed'],
])('request 10 with a second destination %o is %s', (second, outcome) => {
  const places = [{ served: '10' }, { served: '10', ...second }] as backup.Place[]
  expect(outcomeOf(places, '10')).toBe(outcome)
})

test('new keys keep the other settings of a bucket', () => {
  const stored: backup.Destination = {
    location: 's3://backups/prod',
    endpoint: 'https://s3.example',
    region: 'local',
    addressing: 'path',
    credentials: '',
    credentialChain: false,
    ca: 'PEM',
  }
  const credentials = 'aws_access_key_id = a\naws_secret_access_key = b\n'
  expect(destinationOf({ ...formOf(stored), accessKey: ' a', secretKey: 'b ' })).toEqual({ ...stored, credentials })
  expect(destinationOf({ ...formOf(stored), kind: 'directory', directory: '/mnt' })).toEqual({ location: '/mnt' })
})

test('a pasted bucket URL and an endpoint without a scheme are understood', () => {
  const form = { ...formOf(undefined), bucket: 's3://backups', endpoint: 's3.example' }
  expect(destinationOf(form)).toMatchObject({ location: 's3://backups', endpoint: 'https://s3.example' })
})
