// Changes the domain of an existing application, in Ingresses that may also serve other applications.
import type { Service, ServicePort } from 'kubernetes-types/core/v1'
import type { HTTPIngressPath, Ingress, IngressRule, IngressTLS } from 'kubernetes-types/networking/v1'
import type { KubeObject } from '../../api/objects'
import { ingressRoute, nameOf, selects, type Workload } from '../applications/workload'
import { isPlaceholder } from '../projects/ports'
import { issuerAnnotation, newIngress, type Site } from './site'
import { containersOf, freeName } from './target'

/** A workload, with all Services and Ingresses of its namespace. */
export interface Routing {
  workload: Workload
  services: Service[]
  ingresses: Ingress[]
  /** The domain that the form edits, or anotherDomain. The default is the first domain. */
  choice?: string
}

/** The choice that adds a domain. No hostname has this form. */
export const anotherDomain = '+'

export interface RoutingChange {
  written: KubeObject[]
  /** The Ingresses that have no rule left. */
  deleted: Ingress[]
  warnings: string[]
}

const ownServices = ({ services, workload }: Routing) => services.filter((service) => selects(service, workload))

/** Returns the hostnames that route to the workload. */
export function domainsOf(routing: Routing): string[] {
  const names = ownServices(routing).map(nameOf)
  return [...new Set(routing.ingresses.flatMap((ingress) => ingressRoute(ingress, names).hosts))]
}

/** Returns the domain whose paths and certificate the form changes, or copies to another domain. */
function sourceDomain(routing: Routing): string {
  const domains = domainsOf(routing)
  return domains.find((domain) => domain === routing.choice) ?? domains[0] ?? ''
}

function ingressesFor(routing: Routing, domain: string) {
  const names = ownServices(routing).map(nameOf)
  return routing.ingresses.filter((ingress) => ingressRoute(ingress, names).hosts.includes(domain))
}

const tlsFor = ({ spec }: Ingress, domain: string) =>
  spec?.tls?.find(
    ({ hosts }) => !hosts?.length || hosts.includes(domain) || hosts.includes(domain.replace(/^[^.]+/, '*')),
  )

/** Whether Muster or cert-manager orders the certificates of an Ingress. */
const ordersCertificates = ({ metadata }: Ingress) =>
  Object.keys(metadata?.annotations ?? {}).some(
    (key) => key === issuerAnnotation || /^cert-manager\.io\/(cluster-)?issuer$/.test(key),
  )

const servesHttps = (routing: Routing, domain: string) =>
  ingressesFor(routing, domain).some((ingress) => tlsFor(ingress, domain))

/** Whether the form's issuer would be used for HTTPS on a domain. */
export function needsIssuer(routing: Routing, domain: string) {
  const source = sourceDomain(routing)
  const hasCertificate = (ingress: Ingress) =>
    ordersCertificates(ingress) || tlsFor(ingress, domain) || tlsFor(ingress, source)?.hosts?.includes(source)
  return !ingressesFor(routing, source).some(hasCertificate)
}

const containerPorts = (workload: Workload) => containersOf(workload).flatMap(({ ports }) => ports ?? [])

/** Returns the TCP ports of the workload's Services, each with the port in the container. Web ports are first. */
function servicePorts(routing: Routing) {
  const inContainer = ({ port, targetPort = port }: ServicePort) =>
    String(containerPorts(routing.workload).find(({ name }) => name === targetPort)?.containerPort ?? targetPort)
  const isWeb = ({ name = '' }: ServicePort) => Number(/^(http|web|main)$/.test(name))
  return ownServices(routing)
    .flatMap((service) => (service.spec?.ports ?? []).map((port) => ({ service, port, target: inContainer(port) })))
    .filter(({ port }) => (port.protocol ?? 'TCP') === 'TCP' && !isPlaceholder(port))
    .sort((a, b) => isWeb(b.port) - isWeb(a.port))
}

export function readSite(routing: Routing): Site {
  const domain = routing.choice === anotherDomain ? '' : sourceDomain(routing)
  const port = servicePorts(routing)[0]?.target ?? String(containerPorts(routing.workload)[0]?.containerPort ?? 80)
  return { domain, port, https: domain && (servesHttps(routing, domain) ? 'yes' : 'no'), issuer: '' }
}

/** Ingresses that name the same Secret share a certificate, so a new certificate needs a name that none uses. */
function freeCertificate({ ingresses }: Routing, ingress: string) {
  const taken = ingresses.flatMap(({ spec }) => spec?.tls?.map(({ secretName }) => secretName) ?? [])
  return freeName(`${ingress}-tls`, taken)
}

/** Returns the Ingresses that route a host to other applications. */
function otherUsers(routing: Routing, host: string): Ingress[] {
  const own = ownServices(routing).map(nameOf)
  const isForeign = ({ backend }: HTTPIngressPath) => !own.includes(backend.service?.name ?? '')
  return routing.ingresses.filter(({ spec }) =>
    spec?.rules?.some((rule) => rule.host === host && rule.http?.paths.some(isForeign)),
  )
}

/** Whether another application gets HTTPS for a host only from the TLS entry of an Ingress. */
const lendsCertificate = (routing: Routing, ingress: Ingress, host: string) =>
  !!tlsFor(ingress, host) && otherUsers(routing, host).some((other) => other === ingress || !tlsFor(other, host))

/** Returns an Ingress for a workload's first domain, and a Service unless one leads to the port. */
function publish(routing: Routing, site: Site): KubeObject[] {
  const { workload, services, ingresses } = routing
  const [name, namespace] = [nameOf(workload), workload.metadata?.namespace]
  const metadata = { name: freeName(name, ingresses.map(nameOf)), namespace }
  const route = (service: Service, number: number) =>
    newIngress(metadata, { name: nameOf(service), port: { number } }, site, freeCertificate(routing, metadata.name))
  const found = servicePorts(routing).find(({ target }) => target === site.port)
  if (found) return [route(found.service, found.port.port)]
  const { matchLabels, matchExpressions } = workload.spec?.selector ?? {}
  const port = Number(site.port)
  const service: Service = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: freeName(name.replaceAll('.', '-'), services.map(nameOf)), namespace },
    spec: {
      selector: matchExpressions ? workload.spec?.template?.metadata?.labels : matchLabels,
      ports: [{ name: 'main', port }],
    },
  }
  return [service, route(service, port)]
}

/** Moves the paths of some Services to another host, or removes them if the host is empty. */
function movePaths(rule: IngressRule, services: string[], host: string): IngressRule[] {
  const paths = rule.http?.paths ?? []
  const isOwn = ({ backend }: HTTPIngressPath) => services.includes(backend.service?.name ?? '')
  const [own, others] = [paths.filter(isOwn), paths.filter((path) => !isOwn(path))]
  if (own.length === 0) return [rule]
  const kept = others.length > 0 ? [{ ...rule, http: { paths: others } }] : []
  return host ? [...kept, { host, http: { paths: own } }] : kept
}

/** Copies the paths of some Services to another host. The Ingress is the same, so its access rules apply there too. */
const copyPaths = (rule: IngressRule, services: string[], host: string) => [
  rule,
  ...movePaths(rule, services, host).filter((moved) => moved.host === host),
]

function withoutHost(tls: IngressTLS[], host: string): IngressTLS[] {
  return tls.flatMap((entry) => {
    if (!entry.hosts?.includes(host)) return entry
    const hosts = entry.hosts.filter((other) => other !== host)
    return hosts.length > 0 ? { ...entry, hosts } : []
  })
}

/** Adds a TLS host to an Ingress: to the certificate of the old host, or else to a new automatic certificate. */
function secure(routing: Routing, ingress: Ingress, old: string, { domain, issuer }: Site, warnings: string[]) {
  const { metadata = {}, spec = {} } = ingress
  const entry = spec.tls?.find(({ hosts }) => hosts?.includes(old))
  if (entry) {
    entry.hosts?.splice(entry.hosts.indexOf(old) + 1, 0, domain)
    if (ordersCertificates(ingress)) return
    warnings.push(
      `The certificate in the Secret ${entry.secretName} is not automatic. Check that it is valid for ${domain}.`,
    )
    return
  }
  const others = spec.tls ?? []
  spec.tls = [...others, { hosts: [domain], secretName: freeCertificate(routing, nameOf(ingress)) }]
  if (ordersCertificates(ingress)) return
  if (others.length > 0) {
    const hosts = others.flatMap(({ hosts = [] }) => hosts).join(', ')
    warnings.push(`The issuer also applies to the other TLS hosts of the Ingress ${metadata.name}: ${hosts}.`)
  }
  metadata.annotations = { ...metadata.annotations, [issuerAnnotation]: issuer }
  warnings.push(`Applying orders a certificate from ${issuer}, and accepts its terms of service.`)
}

/** Returns the changes that give the workload a completed site. */
export function route(routing: Routing, site: Site): RoutingChange {
  const old = sourceDomain(routing)
  const wasSecure = servesHttps(routing, old)
  const adds = routing.choice === anotherDomain
  const { domain, https } = site
  const change: RoutingChange = { written: [], deleted: [], warnings: [] }
  const rivals = domain === old ? [] : otherUsers(routing, domain).map(nameOf)
  if (rivals.length > 0) {
    change.warnings.push(
      `${domain} already routes to another application, in the Ingress ${rivals.join(', ')}. Only one application gets the requests for each path.`,
    )
  }
  if (!old) return { ...change, written: domain ? publish(routing, site) : [] }
  if (adds ? !domain : domain === old && wasSecure === (https === 'yes')) return change
  const reroute = adds ? copyPaths : movePaths
  const services = ownServices(routing).map(nameOf)
  for (const [i, stored] of ingressesFor(routing, old).entries()) {
    const ingress = structuredClone(stored)
    const { spec = {} } = ingress
    if (domain !== old) spec.rules &&= spec.rules.flatMap((r) => (r.host === old ? reroute(r, services, domain) : r))
    const terminatesTls = wasSecure ? tlsFor(stored, old) : i === 0
    if (domain && https === 'yes' && terminatesTls && !tlsFor(ingress, domain))
      secure(routing, ingress, old, site, change.warnings)
    if (https === 'no' && !lendsCertificate(routing, stored, domain)) spec.tls &&= withoutHost(spec.tls, domain)
    const lends = lendsCertificate(routing, stored, old)
    if (!lends && !spec.rules?.some(({ host }) => host === old)) spec.tls &&= withoutHost(spec.tls, old)
    if (spec.tls?.length === 0) delete ingress.metadata?.annotations?.[issuerAnnotation]
    if (domain && https === 'no' && tlsFor(ingress, domain)) {
      change.warnings.push(
        `HTTPS stays on, because a certificate of the Ingress ${nameOf(stored)} also covers ${domain}.`,
      )
    }
    const isEmpty = !spec.rules?.length && !spec.defaultBackend
    if (isEmpty && lends) {
      change.warnings.push(`Other applications at ${old} lose the certificate of the Ingress ${nameOf(stored)}.`)
    }
    if (isEmpty) change.deleted.push(stored)
    else change.written.push(ingress)
  }
  return change
}
