import type { ObjectMeta } from 'kubernetes-types/meta/v1'
import type { Ingress, IngressServiceBackend } from 'kubernetes-types/networking/v1'
import { messages } from './settings'

/** The fields that publish an application. https is "yes", "no", or empty for the default. */
export type Site = Record<'domain' | 'port' | 'https' | 'issuer', string>

export const issuerAnnotation = 'muster.io/certificate'

export const dnsLabel = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/

export const within = (text: string, most: number) => /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= most

/** Reduces a pasted address such as https://Shop.example.com/ to its hostname. A path or another port stays. */
export function hostnameOf(typed: string): string {
  const host = typed
    .trim()
    .toLowerCase()
    .replace(/^https?:\/\/|\.?(:80|:443)?\/*$/g, '')
  const isInternational = /^[\p{L}\p{M}\d.-]+$/u.test(host) && /[^ -~]/.test(host)
  return isInternational && URL.canParse(`http://${host}`) ? new URL(`http://${host}`).hostname : host
}

export function checkHostname(host: string): string | undefined {
  const isValid = host.length < 254 && host.split('.').every((part) => dnsLabel.test(part)) && /[a-z]/.test(host)
  return isValid ? undefined : 'Enter a hostname such as shop.example.com, without a port or a path.'
}

/** Cleans the domain, and fills in the defaults for HTTPS. */
export function completeSite(typed: Site): Site {
  const domain = hostnameOf(typed.domain)
  const isPublic = /\./.test(domain) && !/(^|\.)(test|local|localhost|internal|lan|arpa|example(\.\w+)?)$/.test(domain)
  return {
    domain,
    port: typed.port,
    https: typed.https || (isPublic ? 'yes' : 'no'),
    issuer: typed.issuer || 'letsencrypt',
  }
}

/** Returns a message for each field of a completed site that is not valid. */
export function checkSite({ domain, port, https, issuer }: Site): Partial<Site> {
  return messages({
    port: !within(port, 65535) && 'Enter a port from 1 to 65535.',
    domain: domain && checkHostname(domain),
    issuer: domain && https === 'yes' && !dnsLabel.test(issuer) && 'Enter the name of an ACME issuer.',
  })
}

export function newIngress(
  metadata: ObjectMeta,
  service: IngressServiceBackend,
  site: Site,
  secretName = `${metadata.name}-tls`,
): Ingress {
  const https = site.https === 'yes'
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { ...metadata, ...(https && { annotations: { [issuerAnnotation]: site.issuer } }) },
    spec: {
      ...(https && { tls: [{ hosts: [site.domain], secretName }] }),
      rules: [{ host: site.domain, http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service } }] } }],
    },
  }
}
