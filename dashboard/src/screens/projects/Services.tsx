import { ExternalLink } from 'lucide-react'
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import type { view } from '../../api/messages'
import { count, formatBytes, formatCores } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { RowStatus } from '../../objects/Problems'
import { Card, SimpleTable } from '../../ui/Page'
import { Tag } from '../../ui/Status'
import { describePods, type Service, serviceName } from './project'
import { ServiceActions } from './ServiceActions'
import { type Usage, useUsage } from './usage'
import './project.css'

const none = <span className="muted project-none">–</span>

const Address = ({ address: { text, url, target } }: { address: view.Address }) => (
  <div className="project-address">
    {url ? (
      <a className="link" href={url} target="_blank" rel="noreferrer">
        {text} <ExternalLink />
      </a>
    ) : (
      text
    )}
    {target && <span className="muted"> → {target}</span>}
  </div>
)

function addresses({ addresses }: Service) {
  if (addresses.length === 0) return none
  return addresses.map((address) => <Address key={`${address.text} ${address.target}`} address={address} />)
}

function Identity({
  service: { object, oneOff, images },
  name,
  linked,
}: {
  service: Service
  name: string
  linked: boolean
}) {
  return (
    <>
      <span className="row">
        {linked ? (
          <Link className="link" href={objectLink(object)}>
            {name}
          </Link>
        ) : (
          <strong>{name}</strong>
        )}
        {object.kind !== 'Deployment' && <Tag>{oneOff ? 'One-off' : object.kind}</Tag>}
      </span>
      {[...new Set(images)].map((image) => (
        <div key={image} className="project-image muted small" title={image}>
          {image.split('@')[0]}
        </div>
      ))}
    </>
  )
}

interface Props {
  /** The application's namespace. */
  namespace: string
  services: view.ProjectWorkload[]
  /** The number of all services, if the list may omit some. */
  total?: number
  problems: view.Problem[] | undefined
  /** Set on the page of the only service, which needs no link. */
  current?: boolean
  /** The buttons in the card's header. */
  actions?: ReactNode
  /** Advice for an application without services. */
  children?: ReactNode
}

/** One row for each service of an application, with what a user does to it every day. */
export function Services({
  namespace,
  services: all,
  total = all.length,
  problems,
  current,
  actions,
  children,
}: Props) {
  const services = all.filter((service): service is Service => !!service.object)
  const usageOf = useUsage(services.map(({ object }) => object))
  const nameOf = (service: Service) => serviceName({ namespace }, service)
  const status = (service: Service) => (
    <>
      <RowStatus problems={problems} row={service} />
      <div className="muted small number">{describePods(service)}</div>
    </>
  )
  const usage = (resource: keyof Usage, format: (value: number) => string) => (service: Service) => {
    // The last samples outlast a stop.
    const value = service.health === 'HEALTH_INACTIVE' ? undefined : usageOf(service.object)[resource]
    return value === undefined ? none : <span className="number">{format(value)}</span>
  }
  return (
    <Card
      title={current ? 'Service' : 'Services'}
      note={(!current && total) || ''}
      actions={actions}
      flush={services.length > 0}
    >
      {services.length === 0 ? (
        <p className="muted">No workloads are deployed, or you may not list them.{children}</p>
      ) : (
        <div className="project-table project-services">
          <SimpleTable
            label="Services"
            rows={services}
            rowKey={({ object }) => objectLink(object)}
            columns={[
              ['Service', (service) => <Identity service={service} name={nameOf(service)} linked={!current} />],
              ['Status', status],
              ['Addresses', addresses],
              ['CPU', usage('cpu', formatCores)],
              ['Memory', usage('memory', formatBytes)],
              ['', (service) => <ServiceActions service={service} name={nameOf(service)} />],
            ]}
          />
        </div>
      )}
      {total > services.length && (
        <p className="card-body muted">This list omits {count(total - services.length, 'service')}.</p>
      )}
    </Card>
  )
}
