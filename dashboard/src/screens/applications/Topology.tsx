import { AppWindow, Boxes, FileCog, Gauge, Globe, HardDrive, KeyRound, type LucideIcon, Waypoints } from 'lucide-react'
import type { CSSProperties, ReactNode } from 'react'
import { Link } from 'wouter'
import type { view } from '../../api/messages'
import type { Ref } from '../../api/objects'
import type { Remote } from '../../api/remote'
import { cellOf, useRow } from '../../api/views'
import { count } from '../../lib/format'
import { detailsLink, objectLink } from '../../lib/links'
import { healthStyles, Name, Status } from '../../ui/Status'
import { describePorts } from '../projects/ports'
import { describePods } from '../projects/project'
import { type App, autoscalers, columnSize, concerns } from './related'
import { describeSchedule, type Mount, nameOf, selects } from './workload'

/** Boxes have a fixed size, so connectors need no layout. */
const boxHeight = 54
const pitch = boxHeight + 8

interface ItemProps {
  icon: LucideIcon
  href: string
  title: string
  detail: (string | false | undefined)[]
  health?: view.Health
  current?: boolean
}

function Item({ icon: Icon, href, title, detail, health = 'HEALTH_UNSPECIFIED', current }: ItemProps) {
  const text = detail.filter(Boolean).join(' · ')
  return (
    <li>
      <Link
        href={href}
        title={`${title}\n${text}`}
        className={`topology-box ${healthStyles[health].tone} ${current ? 'current' : ''}`}
      >
        <span className="row">
          <Icon />
          <strong className="grow truncate">{title}</strong>
          {health !== 'HEALTH_UNSPECIFIED' && <Status health={health} variant="icon" />}
        </span>
        <span className="truncate muted small">{text}</span>
      </Link>
    </li>
  )
}

function MountItem({ mount, namespace }: { mount: Mount; namespace: string }) {
  const object = { ...mount, namespace }
  const { row, cell } = useRow(object)
  const claim = mount.kind === 'PersistentVolumeClaim'
  return (
    <Item
      icon={claim ? HardDrive : mount.kind === 'Secret' ? KeyRound : FileCog}
      href={objectLink(object)}
      title={mount.name}
      detail={[claim ? 'PVC' : mount.kind, row === null ? 'Does not exist' : row?.status, cell('Capacity')]}
      health={row === null ? (mount.optional ? 'HEALTH_INACTIVE' : 'HEALTH_FAILING') : row?.health}
    />
  )
}

type Edge = [from: number, to: number, health?: view.Health, missing?: boolean]

function Connectors({ edges }: { edges: Edge[] }) {
  const failing = ([, , health]: Edge) => Number(health === 'HEALTH_FAILING')
  const y = (index: number) => index * pitch + boxHeight / 2 + 0.5
  const path = ([from, to]: Edge) => {
    const r = 6 * Math.sign(to - from)
    return `M0 ${y(from)}h8q6 0 6 ${r}V${y(to) - r}q0 ${r} 6 ${r}h7m-4 -3.5l4 3.5l-4 3.5`
  }
  return (
    <svg className="topology-edges" aria-hidden="true">
      {/* A shared segment is red only if no working path uses it. */}
      {edges
        .toSorted((a, b) => failing(b) - failing(a))
        .map((edge) => (
          <path
            key={`${edge[0]}-${edge[1]}`}
            d={path(edge)}
            className={failing(edge) ? 'bad' : undefined}
            strokeDasharray={edge[3] ? '2 3' : undefined}
          />
        ))}
    </svg>
  )
}

interface ColumnProps {
  title: string
  /** The number of objects that are not shown. */
  hidden?: number
  /** Shown if there are no items. Without it, the column is then omitted. */
  empty?: string
  /** From this column's items to those of the next column. */
  edges?: Edge[]
  /** Puts all items in one box. */
  grouped?: boolean
  children: ReactNode[]
}

const Column = ({ title, hidden = 0, empty, edges = [], grouped, children }: ColumnProps) =>
  (children.length > 0 || empty) && (
    <div className={`topology-column ${grouped ? 'grouped' : ''}`}>
      <h2>
        {title}
        {hidden > 0 && ` (${hidden} not shown)`}
      </h2>
      {children.length > 0 ? (
        <ul aria-label={title} className={grouped ? 'topology-group' : undefined}>
          {children}
        </ul>
      ) : (
        <p className="topology-box none">{empty}</p>
      )}
      <Connectors edges={edges} />
    </div>
  )

const whyEmpty = ({ data, error }: Remote<unknown>, none = '') =>
  data ? none : !error ? '' : error.code === 403 ? 'No access' : 'Unavailable'

function readiness({ kind, workload, service }: App): string {
  if (kind === 'CronJob') return describeSchedule(workload.spec?.schedule ?? '')
  return service ? describePods(service).replace('/', ' of ') : ''
}

function podRows({ ref, pods: { data }, shownPods }: App): ReactNode[] {
  const rows = shownPods.map((row) => {
    const { object = ref, health, status } = row
    const cell = (column: string) => cellOf(data, row, column) ?? ''
    const restarts = Number.parseInt(cell('Restarts'), 10)
    const awake = health === 'HEALTH_HEALTHY' && status !== 'Sleeping'
    const usual = awake && (restarts > 0 ? count(restarts, 'restart') : cell('Node'))
    return (
      <li key={object.name}>
        <Link
          href={objectLink(object)}
          className={`row ${healthStyles[health].tone}`}
          title={`${object.name}\n${status}`}
        >
          <Status health={health} variant="icon">
            {status}
          </Status>
          <span className="pod-name grow">
            <Name>{object.name}</Name>
          </span>
          <span className="truncate muted small">{usual || status}</span>
        </Link>
      </li>
    )
  })
  const more = (data?.total ?? 0) - shownPods.length
  const unhealthy = (data?.unhealthy ?? 0) - shownPods.filter(({ health }) => /FAILING|DEGRADED/.test(health)).length
  if (more === 0) return rows
  return [
    ...rows,
    <li key="">
      <Link href={`${objectLink(ref)}?tab=pods`} className="row muted">
        <Boxes />
        <span className="grow">{count(more, 'more pod')}</span>
        {unhealthy > 0 && <span className="small">{unhealthy.toLocaleString('en')} unhealthy</span>}
      </Link>
    </li>,
  ]
}

/** The path of a request, from the route to the volumes. Of many pods, it shows those in the worst health. */
export function Topology({ app }: { app: App }) {
  const { ref, kind, row, pods, shownPods, autoscaler } = app
  const { namespace } = ref
  const [routes, services, mounts] = [
    app.routes.slice(0, columnSize),
    app.services.slice(0, columnSize),
    app.mounts.slice(0, columnSize),
  ]
  const serving = app.workload.status?.readyReplicas || app.workload.status?.numberReady
  // Routes and Services have no condition. They work if no problem names them and the workload does.
  const health = (object: Ref) =>
    app.problems.find((problem) => concerns(problem, object))?.health ??
    (app.problemsKnown && serving && row?.health === 'HEALTH_HEALTHY' ? 'HEALTH_HEALTHY' : undefined)
  const routeHealth = routes.map((route) =>
    route.unattached && health(route) !== 'HEALTH_FAILING' ? 'HEALTH_DEGRADED' : health(route),
  )
  const serviceHealth = services.map((service) => health({ resource: 'services', name: nameOf(service) }))
  const anyPods = shownPods.length > 0

  return (
    <section className="card topology" aria-label="Topology" style={{ '--box': `${boxHeight}px` } as CSSProperties}>
      <div className="topology-columns">
        <Column
          title="Routes"
          hidden={app.routes.length - columnSize}
          empty={whyEmpty(services.length > 0 ? app.ingresses : app.allServices)}
          edges={routes.flatMap((route, i) =>
            services.flatMap((service, j): Edge[] =>
              route.services.includes(nameOf(service)) ? [[i, j, routeHealth[i]]] : [],
            ),
          )}
        >
          {routes.map((route, i) => (
            <Item
              key={`${route.kind}/${route.name}`}
              icon={Globe}
              href={objectLink({ ...route, namespace })}
              title={route.hosts.join(', ') || 'Any host'}
              detail={[route.unattached && 'Not accepted', `${route.kind} ${route.name}`]}
              health={routeHealth[i]}
            />
          ))}
        </Column>
        <Column
          title="Services"
          hidden={app.services.length - columnSize}
          empty={whyEmpty(app.allServices)}
          edges={services.map((service, i) => [i, 0, serviceHealth[i], !selects(service, app.workload)])}
        >
          {services.map(({ metadata: { name = '' } = {}, spec }, i) => (
            <Item
              key={name}
              icon={Waypoints}
              href={objectLink({ resource: 'services', namespace, name })}
              title={name}
              detail={[
                !selects({ spec }, app.workload)
                  ? 'Selector does not match'
                  : spec?.clusterIP === 'None'
                    ? 'Headless'
                    : spec?.type,
                selects({ spec }, app.workload) && spec?.ports && describePorts(spec.ports),
              ]}
              health={serviceHealth[i]}
            />
          ))}
        </Column>
        <Column title={kind} edges={anyPods ? [[0, 0, row?.health]] : []}>
          <Item
            icon={AppWindow}
            href={detailsLink(ref)}
            title={ref.name}
            detail={[readiness(app)]}
            health={row?.health}
            current
          />
          {autoscaler && (
            <Item
              icon={Gauge}
              href={objectLink({ resource: autoscalers, namespace, name: nameOf(autoscaler) })}
              title={nameOf(autoscaler)}
              detail={['Autoscaler', `${autoscaler.spec?.minReplicas ?? 1} to ${autoscaler.spec?.maxReplicas} pods`]}
            />
          )}
        </Column>
        <Column
          title="Pods"
          empty={app.podSelector ? whyEmpty(pods, 'No pods') || '\u00a0' : 'No pods'}
          edges={anyPods ? mounts.map((_, i) => [0, i]) : []}
          grouped
        >
          {podRows(app)}
        </Column>
        <Column title="Volumes and config" hidden={app.mounts.length - mounts.length + app.omittedClaims}>
          {mounts.map((mount) => (
            <MountItem key={`${mount.kind}/${mount.name}`} mount={mount} namespace={namespace} />
          ))}
        </Column>
      </div>
    </section>
  )
}
