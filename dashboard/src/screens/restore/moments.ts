import type { recovery } from '../../api/messages'
import type { KubeObject, Ref } from '../../api/objects'
import { count, formatBytes, formatDateTime } from '../../lib/format'
import { applicationOf } from '../../objects/application'

export const applicationTarget = ({ namespace = '', name }: Pick<Ref, 'namespace' | 'name'>): recovery.Target => ({
  namespace,
  kind: 'application',
  name,
})

/** Returns the application of a workload, because its volumes belong together, or else the workload. A Job has no target. */
export function targetOf({ resource, namespace, name }: Required<Ref>, workload: KubeObject) {
  if (resource === 'jobs.batch') return
  const application = applicationOf(workload)?.name ?? workload.metadata?.annotations?.['meta.helm.sh/release-name']
  if (application) return applicationTarget({ namespace, name: application })
  return { namespace, kind: resource.replace(/s\..*/, ''), name }
}

/** Returns the deleted applications, the last deletion first. */
export function deletedOf(timelines: recovery.Timeline[]) {
  const deleted = timelines.flatMap(({ target, deleted, moments }) => {
    const last = moments.find(({ occasion }) => occasion === 'OCCASION_DELETION') ?? moments[0]
    return deleted && target && last ? [{ target, last }] : []
  })
  const time = ({ last }: { last: recovery.Moment }) => (last.time ? Date.parse(last.time) : 0)
  return deleted.sort((a, b) => time(b) - time(a))
}

/** The number of volumes that a description names. */
const maxNamed = 3

/** Names the volumes of a restore point, with their size. */
export function describeData({ points }: recovery.Moment): string {
  if (points.length === 0) return 'No deleted volumes'
  const bytes = points.reduce((sum, point) => sum + Number(point.bytes), 0)
  const size = points.every(({ empty }) => empty) ? 'no files' : bytes > 0 && formatBytes(bytes)
  const names =
    points.length > maxNamed
      ? count(points.length, 'volume')
      : `${points.length > 1 ? 'Volumes' : 'Volume'}: ${points.map(({ claim }) => claim).join(', ')}`
  return size ? `${names} (${size})` : names
}

/** A restore point is incomplete as soon as the first of its volumes expires. */
export function describeExpiry({ points, unavailable }: recovery.Moment): string {
  const times = points.flatMap(({ expires }) => (expires ? [Date.parse(expires)] : []))
  return times.length > 0 && !unavailable ? `Kept until ${formatDateTime(Math.min(...times))}` : ''
}

/** The command that does the same as the dialog. */
export function commandOf({ namespace, kind, name }: recovery.Target, moment: string): string {
  const argument = kind === 'application' ? name : `${kind}/${name}`
  return `muster restore ${argument} -n ${namespace} --at ${moment}`
}
