import type { PersistentVolume, PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { expect, test } from 'vitest'
import type { backup } from '../../api/messages'
import { describeVolume, promotionPatch } from './volumes'

const now = Date.parse('2030-01-10T12:00:00Z')

const claim = (minutes?: number): PersistentVolumeClaim => ({
  spec: { volumeName: 'pv' },
  status: {
    conditions: minutes
      ? [{ type: 'muster.io/Standby', status: 'True', lastProbeTime: new Date(now - minutes * 60_000).toISOString() }]
      : [],
  },
})

const volume = (annotations: Record<string, string>): PersistentVolume => ({
  metadata: { annotations },
  spec: {
    csi: { driver: 'local.muster.io', volumeHandle: 'pv' },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['n1'] }] }],
      },
    },
  },
})

const assigned = { 'muster.io/placement': '{"standby":"n2"}' }

test.each([
  [{}, undefined, 'None', true],
  [{ 'muster.io/standby': 'true' }, 1, 'Missing', true],
  [assigned, undefined, 'Copying', true],
  [assigned, 4, 'Current', false],
  [assigned, 6, 'Stale', false],
  [{ ...assigned, 'muster.io/standby-interval': '1h30m' }, 180, 'Current', false],
])('%o with a copy of %s minutes is %s', (annotations, minutes, state, unprotected) => {
  const described = describeVolume(claim(minutes), volume(annotations), {} as backup.Volume, now)
  expect(described).toMatchObject({ node: 'n1', standby: { state }, unprotected })
})

test('a user who sees only the PVC is not told that the volume is unprotected', () => {
  expect(describeVolume(claim(), undefined, undefined, now)).toMatchObject({
    standby: { state: 'Unknown' },
    unprotected: false,
  })
})

test('a deleted PVC or PersistentVolume is Terminating', () => {
  const metadata = { deletionTimestamp: '2030-01-01T00:00:00Z' }
  expect(describeVolume({ ...claim(), metadata }, undefined, undefined, now).status).toBe('Terminating')
  expect(describeVolume(claim(), { ...volume({}), metadata }, undefined, now).status).toBe('Terminating')
})

test('a promotion after a lost disk does not confirm that the node is off', () => {
  const pv = volume({ ...assigned, 'muster.io/data-lost': 'the directory is missing' })
  expect(describeVolume(claim(1), pv, undefined, now)).toMatchObject({ status: 'Data lost', lost: true })
  expect(promotionPatch(pv, true).metadata.annotations).toEqual({ 'muster.io/promote': 'lost-0' })
  expect(promotionPatch(pv, false).metadata.annotations).toEqual({ 'muster.io/promote': '0' })
})
