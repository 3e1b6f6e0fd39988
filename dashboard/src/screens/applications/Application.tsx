import { Box, Globe, SearchX, Variable } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { Link, Redirect, useParams } from 'wouter'
import type { ApiError } from '../../api/errors'
import { query } from '../../api/http'
import { type Ref, useObject } from '../../api/objects'
import { configurableResources, configureLink, detailsLink, logsLink, objectLink, workloadKinds } from '../../lib/links'
import { useParameter } from '../../lib/url'
import { applicationOf } from '../../objects/application'
import { ChangeList } from '../../objects/Changes'
import { Conditions, Metadata } from '../../objects/Metadata'
import { ObjectTable } from '../../objects/ObjectTable'
import { ObjectYaml } from '../../objects/ObjectYaml'
import { ProblemCard } from '../../objects/Problems'
import { ButtonLink } from '../../ui/Button'
import { ReportErrors } from '../../ui/Chart'
import { Card, Page, Tabs } from '../../ui/Page'
import { Empty, Loaded, Stale } from '../../ui/States'
import { Status } from '../../ui/Status'
import { Age, TimeRangePicker, useRangeSince, useTimeRange } from '../../ui/Time'
import { LogView } from '../logs/LogView'
import { projectParents } from '../projects/project'
import { Services } from '../projects/Services'
import { stateAbove } from '../projects/state'
import { targetOf } from '../restore/moments'
import { RestorePoints } from '../restore/RestorePoints'
import { Actions } from './Actions'
import { recordedAs } from './charts'
import { RolloutCard } from './RolloutCard'
import { type App, useApplication } from './related'
import { Timeline } from './Timeline'
import { Topology } from './Topology'
import { WorkloadRevisions } from './WorkloadRevisions'
import { images, podTemplate, type Workload } from './workload'
import './application.css'

const parents = (namespace: string): [string, string][] => [
  ['Applications', '/applications'],
  [namespace, `/applications${query({ ns: namespace })}`],
]

/** Leads to where the domains and variables are: the workload's form, or the tabs of its project. */
function SettingsLinks({ app: { ref, workload, service } }: { app: App }) {
  const project = service?.project
  if (!project && (applicationOf(workload) || !configurableResources.includes(ref.resource))) return null
  const link = (tab: string) =>
    project
      ? { href: objectLink(project) + query({ tab }) }
      : { href: configureLink(ref), needs: { verb: 'update', ...ref } }
  return (
    <>
      {!ref.resource.endsWith('.batch') && (
        <ButtonLink variant="quiet" icon={Globe} {...link('domains')}>
          Domains
        </ButtonLink>
      )}
      <ButtonLink variant="quiet" icon={Variable} {...link('variables')}>
        Variables
      </ButtonLink>
    </>
  )
}

function Overview({ app }: { app: App }) {
  const fallback = useRangeSince(app.workload.metadata?.creationTimestamp, app.kind.endsWith('Job') ? '24h' : '1h')
  const range = useTimeRange(fallback)
  // The rollout's card explains its own failure.
  const problems = app.problems.filter(
    ({ cause, subject }) =>
      !(app.revisions[0]?.rollout && /^Rollout(RolledBack|Halted)$/.test(cause) && subject?.name === app.ref.name),
  )
  return (
    <>
      <RolloutCard app={app} />
      <ProblemCard problems={problems} current={app.ref} />
      {app.service && (
        <Services
          namespace={app.ref.namespace}
          services={[app.service]}
          problems={app.problems}
          actions={<SettingsLinks app={app} />}
          current
        />
      )}
      <Topology app={app} />
      <Timeline app={app} range={range} picker={<TimeRangePicker fallback={fallback} />} />
      <LogView source={{ namespace: app.ref.namespace, ...recordedAs(app) }} range={range} />
    </>
  )
}

function Pods({ app: { ref, podSelector } }: { app: App }) {
  const empty = <Empty icon={Box} title="No pods" />
  if (!podSelector) return <Card>{empty}</Card>
  return (
    <div className="application-pods">
      <ObjectTable
        resource="pods"
        noun="pods"
        namespace={ref.namespace}
        labelSelector={podSelector}
        wide={['IP', 'Node']}
        defaultSort="health"
        empty={empty}
      />
    </div>
  )
}

/** A project's workload has no revisions to offer, because a rollback of the workload alone would be drift. */
function revisionsTabs(app: App): [string, string, ReactNode][] {
  if (app.kind.endsWith('Job') || applicationOf(app.workload)) return []
  return [['revisions', 'Revisions', <WorkloadRevisions key="revisions" app={app} />]]
}

function restoreTabs(object: Required<Ref>, workload: Workload): [string, string, ReactNode][] {
  const target = targetOf(object, workload)
  if (!target) return []
  const title = target.kind === 'application' ? `Restore points of the application ${target.name}` : undefined
  return [['restore', 'Restore points', <RestorePoints key="restore" target={target} title={title} />]]
}

const recentErrors = { health: 'HEALTH_PROGRESSING', status: 'Recent errors' } as const

function Present({
  object,
  workload,
  error,
}: {
  object: Required<Ref>
  workload: Workload
  error: ApiError | undefined
}) {
  const app = useApplication(object, workload)
  const { problems } = app
  // A chart can have newer samples than the row.
  const [chartHasErrors, setChartHasErrors] = useState(false)
  const own = app.service ?? app.row
  const hasRecentErrors = chartHasErrors && own?.health === 'HEALTH_HEALTHY'
  const state = own && stateAbove(hasRecentErrors ? recentErrors : own, problems)
  const application = applicationOf(workload)
  const [tab] = useParameter('tab')
  const cronJob = workload.metadata?.ownerReferences?.find(({ kind }) => kind === 'CronJob')?.name
  const details = (
    <>
      <Metadata object={workload} />
      <Conditions object={workload} />
    </>
  )
  return (
    <Page
      title={object.name}
      parents={[
        ...parents(object.namespace),
        ...projectParents(app.row, application),
        ...(cronJob
          ? [[cronJob, objectLink({ ...object, resource: 'cronjobs.batch', name: cronJob })] as [string, string]]
          : []),
      ]}
      badge={
        state && (
          <Status health={state.health} variant="badge">
            {state.status}
          </Status>
        )
      }
      description={
        <>
          {app.kind} · {images(podTemplate(workload))} · created{' '}
          <Age time={workload.metadata?.creationTimestamp} suffix=" ago" />
          {workload.status?.lastScheduleTime && (
            <>
              {' '}
              · last run <Age time={workload.status.lastScheduleTime} suffix=" ago" />
            </>
          )}
        </>
      }
      actions={<Actions app={app} />}
      fill={tab === 'logs'}
    >
      <Stale error={error} />
      <Tabs
        tabs={[
          [
            'overview',
            'Overview',
            <ReportErrors key="overview" value={setChartHasErrors}>
              <Overview app={app} />
            </ReportErrors>,
          ],
          ...revisionsTabs(app),
          ['pods', 'Pods', <Pods key="pods" app={app} />],
          ['logs', 'Logs', <LogView key="logs" source={{ namespace: object.namespace, ...recordedAs(app) }} fill />],
          [
            'changes',
            'Changes',
            <Card key="changes" flush>
              <ChangeList object={object} />
            </Card>,
          ],
          ...restoreTabs(object, workload),
          ['details', 'Details', details],
          ['yaml', 'YAML', <ObjectYaml key="yaml" object={workload} />],
        ]}
      />
    </Page>
  )
}

export default function Application() {
  const { resource = '', namespace = '', name = '' } = useParams()
  const object = { resource, namespace, name }
  const known = Object.hasOwn(workloadKinds, resource)
  const remote = useObject<Workload>(known ? object : null)
  if (!known) return <Redirect to={detailsLink(object)} replace />
  if (remote.data) return <Present object={object} workload={remote.data} error={remote.error} />
  return (
    <Page title={name} parents={parents(namespace)}>
      <Loaded remote={remote} lines={6}>
        {() => (
          <>
            <Card>
              <Empty
                icon={SearchX}
                title={`This ${workloadKinds[resource]} does not exist`}
                action={<ButtonLink href="/applications">All applications</ButtonLink>}
              >
                Check the name and the namespace. If it was deleted, the deletion is listed below, and you can still{' '}
                <Link href={logsLink(object)}>read its logs</Link>.
              </Empty>
            </Card>
            <Card title="Changes" flush>
              <ChangeList object={object} limit={10} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  )
}
