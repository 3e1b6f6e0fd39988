import type { Deployment } from 'kubernetes-types/apps/v1'
import type { Service } from 'kubernetes-types/core/v1'
import type { view } from '../../../api/messages'
import { type KubeObject, useObjects } from '../../../api/objects'
import { isMarked } from '../../projects/project'
import { deployedServices } from './services'

/** Follows the Compose services that have a project's markers. It returns undefined while they are loading. */
export function useDeployedServices(namespace: string, markers: view.Marker[] | undefined) {
  const scope = markers?.every((marker) => marker.namespace === namespace) ? namespace : ''
  const selection = markers ? { namespace: scope, labelSelector: 'app.kubernetes.io/managed-by=muster-compose' } : null
  const services = useObjects<Service>('services', selection)
  const deployments = useObjects<Deployment>('deployments.apps', selection)
  if ([services, deployments].some(({ data, error }) => !data && !error)) return undefined
  const own = <T extends KubeObject>(all: T[] = []) => all.filter((object) => isMarked(object, markers ?? []))
  return deployedServices(own(services.data), own(deployments.data))
}
