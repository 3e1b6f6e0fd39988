import type { Container, Secret } from 'kubernetes-types/core/v1'
import { nameOf, podTemplate, type Workload } from '../applications/workload'
import type { SecretUse } from './sharing'

/** One container of a workload, with the Secrets that the form may change. */
export interface Target {
  workload: Workload
  container: string
  /** Those of the container's Secrets and the Secret below that exist, and that the user may read. */
  secrets: Secret[]
  /** How the other workloads of the namespace use Secrets. */
  foreignUses: SecretUse[]
  /** The Secret for new secret variables. */
  variablesSecret: string
}

const [managedBy, dashboard] = ['app.kubernetes.io/managed-by', 'muster-dashboard']

export const isOwnSecret = ({ metadata }: Secret) => metadata?.labels?.[managedBy] === dashboard

export function containersOf(workload: Workload): Container[] {
  const { containers = [], initContainers = [] } = podTemplate(workload).spec ?? {}
  return [...containers, ...initContainers]
}

export function containerOf({ workload, container }: Pick<Target, 'workload' | 'container'>): Container {
  const found = containersOf(workload).find(({ name }) => name === container)
  if (!found) throw new Error(`${nameOf(workload)} has no container named ${container}.`)
  return found
}

/** Returns the usual name of the form's Secret. A container's name has no dot, so workloads do not share a name. */
export const secretName = (workload: string, container: string) =>
  `${workload}${container === workload ? '' : `.${container}`}-env`

/** Returns name, or name with a number if name is taken. */
export function freeName(name: string, taken: (string | undefined)[]) {
  let free = name
  for (let n = 2; taken.includes(free); n++) free = `${name}-${n}`
  return free
}

export const findSecret = ({ secrets }: Target, name: string) => secrets.find((secret) => nameOf(secret) === name)

/** Returns a Secret of the target, and adds the Secret if it does not exist. */
export function ensureSecret(target: Target, name: string): Secret {
  const found = findSecret(target, name)
  if (found) return found
  const metadata = { name, namespace: target.workload.metadata?.namespace, labels: { [managedBy]: dashboard } }
  const created: Secret = { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque' }
  target.secrets.push(created)
  return created
}
