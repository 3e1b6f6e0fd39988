import { ExternalLink } from 'lucide-react'
import { Link } from 'wouter'
import type { view } from '../../api/messages'
import { count } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { RowStatus } from '../../objects/Problems'
import { Card, SimpleTable } from '../../ui/Page'
import { Tag } from '../../ui/Status'
import { type Project, serviceName } from './project'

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

function addresses({ addresses }: view.ProjectWorkload) {
  if (addresses.length === 0) return <span className="muted project-none">–</span>
  return addresses.map((address) => <Address key={`${address.text} ${address.target}`} address={address} />)
}

const images = ({ images }: view.ProjectWorkload) =>
  [...new Set(images)].map((image) => (
    <div key={image} className="muted" title={image}>
      {image.split('@')[0]}
    </div>
  ))

const pods = ({ object, ready, stopped }: view.ProjectWorkload) => (
  <span className="muted number">
    {!ready || stopped ? '–' : `${ready} ${object?.kind === 'Job' ? 'done' : 'ready'}`}
  </span>
)

export function Services({ project, problems }: { project: Project; problems: view.Problem[] | undefined }) {
  const { services, servicesTotal } = project
  const name = (service: view.ProjectWorkload) =>
    service.object && (
      <span className="row">
        <Link className="link" href={objectLink(service.object)}>
          {serviceName(project, service)}
        </Link>
        {service.object.kind !== 'Deployment' && <Tag>{service.oneOff ? 'One-off' : service.object.kind}</Tag>}
      </span>
    )
  const status = (service: view.ProjectWorkload) => <RowStatus problems={problems} row={service} />
  return (
    <Card title="Services" note={servicesTotal || ''} flush={services.length > 0}>
      {services.length === 0 ? (
        <p className="muted">
          No workloads are deployed, or you may not list them.
          {project.git?.state === 'Deployed' && ' To create deleted workloads again, choose Force sync.'}
        </p>
      ) : (
        <div className="project-table">
          <SimpleTable
            label="Services"
            rows={services}
            rowKey={({ object }) => (object ? objectLink(object) : '')}
            columns={[
              ['Name', name],
              ['Status', status],
              ['Image', images],
              ['Pods', pods],
              ['URLs and published ports', addresses],
            ]}
          />
        </div>
      )}
      {servicesTotal > services.length && (
        <p className="card-body muted">This list omits {count(servicesTotal - services.length, 'service')}.</p>
      )}
    </Card>
  )
}
