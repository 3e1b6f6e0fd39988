// Finds the services that a domain can lead to.
import type { Deployment } from 'kubernetes-types/apps/v1'
import type { Service } from 'kubernetes-types/core/v1'
import { parseDocument } from 'yaml'
import { type Fields, isFields } from '../../edit/manifests'
import { isRegistry, registryOf } from '../../registries/config'
import { nameLabel } from '../application'
import type { ServiceChoice } from './domains'

/** Returns the entries of the key services. A file with errors can have fewer, and the review reports those. */
function readServices(text: string): [name: string, service: Fields][] {
  try {
    const file: unknown = parseDocument(text, { merge: true, logLevel: 'silent' }).toJS()
    const services = isFields(file) && isFields(file.services) ? file.services : {}
    return Object.entries(services).map(([name, service]) => [name, isFields(service) ? service : {}])
  } catch {
    return []
  }
}

/** Returns the container's side of an entry of ports or expose, such as 80 or 53/udp. */
const targetOf = (entry: unknown) =>
  isFields(entry) ? `${entry.target}/${entry.protocol ?? 'tcp'}` : String(entry).replace(/^.*:/, '')

/** Only the server knows the ports that come from a variable, a range or another service. */
function declaredPorts(service: Fields): string[] | undefined {
  const targets = [service.expose, service.ports].flatMap((list) => (Array.isArray(list) ? list.map(targetOf) : []))
  const ports = targets.filter((target) => !/\/udp$/i.test(target)).map((target) => target.replace(/\/tcp$/i, ''))
  return service.extends || ports.some((port) => !/^\d+$/.test(port)) ? undefined : [...new Set(ports)]
}

/** others has the services that the server has found, also in included files. */
export function servicesInFile(text: string, others: string[] = []): ServiceChoice[] {
  const declared = readServices(text).map(([name, service]) => ({ name, ports: declaredPorts(service) }))
  const included = others.filter((name) => !declared.some((service) => service.name === name))
  return [...declared, ...included.map((name) => ({ name }))]
}

/** Returns the first registry other than Docker Hub, whose images are mostly public. */
export function registryInFile(text: string) {
  const images = readServices(text).flatMap(([, { image }]) => (typeof image === 'string' ? image : []))
  return images.map(registryOf).find((registry) => registry !== 'docker.io' && isRegistry(registry))
}

/** Returns the name of a workload's first service. Unlike a label, that name can have underscores. */
function composeName({ metadata }: Deployment): string | undefined {
  try {
    const name: unknown = JSON.parse(metadata?.annotations?.['muster-compose/services'] ?? '[]')[0]?.name
    return typeof name === 'string' ? name : undefined
  } catch {
    return undefined
  }
}

/** For a Git source, whose files the dashboard cannot read. */
export function deployedServices(services: Service[], deployments: Deployment[]): ServiceChoice[] {
  const names = new Map(deployments.map((object) => [object.metadata?.labels?.[nameLabel], composeName(object)]))
  const ports = new Map<string, string[]>()
  for (const { metadata, spec } of services) {
    const label = metadata?.labels?.[nameLabel]
    if (!label) continue
    const name = names.get(label) ?? label
    // The Service of a service without ports has the placeholder "all".
    const tcp = (spec?.ports ?? []).filter(({ name, protocol }) => protocol === 'TCP' && name !== 'all')
    ports.set(name, [...new Set([...(ports.get(name) ?? []), ...tcp.map(({ targetPort }) => `${targetPort}`)])])
  }
  return [...ports].map(([name, ports]) => ({ name, ports, observed: true }))
}
