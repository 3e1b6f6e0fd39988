import type { ServicePort } from 'kubernetes-types/core/v1'

/** Whether a port only stands in for the undeclared ports of a Compose service. See internal/model/published. */
export const isPlaceholder = ({ name, port }: ServicePort) => name === 'all' && port === 1

export const describePorts = (ports: ServicePort[]) =>
  ports.every(isPlaceholder) ? 'all ports' : `port ${ports.map(({ port }) => port).join(', ')}`
