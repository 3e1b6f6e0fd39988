import { CircleCheck, FileCode, Plus, Rocket } from 'lucide-react'
import { lazy, Suspense, useState } from 'react'
import { Link } from 'wouter'
import { readHistory } from '../../api/history'
import { query } from '../../api/http'
import type { view } from '../../api/messages'
import { useAllowed } from '../../api/permissions'
import { cellOf, type Table, useNodes, useProblems, useTable } from '../../api/views'
import { count } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { useNamespace } from '../../lib/url'
import { ProblemList, Recovering, RowStatus } from '../../objects/Problems'
import { Button, ButtonLink } from '../../ui/Button'
import { Card, Page } from '../../ui/Page'
import { Empty, Loaded, Loading, Notice } from '../../ui/States'
import { Capacity } from './Capacity'
import { Legend, NodeMap } from './NodeMap'
import { Notices } from './Notices'
import { Protection } from './Protection'
import './overview.css'

const ChangeList = lazy(async () => ({ default: (await import('../../objects/Changes')).ChangeList }))

/** The number of problems and of applications that are listed at first. */
const shortList = 6

function Problems({ problems, total, incomplete }: view.WatchProblemsResponse) {
  const [all, setAll] = useState(false)
  const shown = all ? problems : problems.slice(0, shortList)
  return (
    <>
      <ProblemList problems={shown} />
      {incomplete.length > 0 && (
        <div className="card-body">
          <Notice tone="warn">
            <strong>This list may be incomplete.</strong> {incomplete.join(' ')}
          </Notice>
        </div>
      )}
      {total > shown.length && (
        <div className="card-footer">
          {all ? (
            <span className="muted">Select a namespace to see the other {total - shown.length}.</span>
          ) : (
            <Button variant="quiet" onPress={() => setAll(true)}>
              Show {problems.length - shown.length} more
            </Button>
          )}
        </div>
      )}
    </>
  )
}

const AllClear = () => (
  <section className="card all-clear" aria-label="Problems">
    <CircleCheck />
    <strong>No problems</strong>
    <span className="muted">Crashes, failing routes and node failures appear here with their causes.</span>
  </section>
)

/** The first applications, those in the worst health first. */
function Applications({ table, problems, ns }: { table: Table; problems?: view.Problem[]; ns: string }) {
  const all = (
    <Link className="link small" href={`/applications${query({ ns })}`}>
      All applications
    </Link>
  )
  return (
    <Card title="Applications" note={table.total.toLocaleString('en')} actions={all} flush>
      <ul className="overview-applications">
        {table.rows.map(
          (row) =>
            row.object && (
              <li key={objectLink(row.object)}>
                <Link href={objectLink(row.object)}>
                  <span className="truncate">
                    <strong>{row.object.name}</strong> <span className="muted">{!ns && row.object.namespace}</span>
                  </span>
                  <RowStatus problems={problems} row={row} />
                  <span className="truncate muted">{row.object.kind}</span>
                  <span className="muted number truncate">
                    {cellOf(table, row, 'Ready')?.replace(/\d$/, row.object.kind === 'Job' ? '$& done' : '$& ready')}
                  </span>
                </Link>
              </li>
            ),
        )}
      </ul>
    </Card>
  )
}

function Welcome({ ns }: { ns: string }) {
  const needs = ns ? { verb: 'create', resource: 'deployments.apps', namespace: ns } : undefined
  if (useAllowed(needs) !== false) return <FirstSteps ns={ns} />
  return (
    <Card>
      <Empty icon={Rocket} title="No applications yet">
        The applications that others deploy in {ns} appear here.
      </Empty>
    </Card>
  )
}

const FirstSteps = ({ ns }: { ns: string }) => (
  <Card>
    <Empty
      icon={Rocket}
      title="Deploy your first application"
      action={
        <>
          <ButtonLink variant="primary" icon={Plus} href={`/deploy${query({ ns })}`}>
            Deploy an image
          </ButtonLink>
          <ButtonLink icon={Plus} href={`/deploy${query({ ns, mode: 'compose' })}`}>
            Deploy a Compose file
          </ButtonLink>
          <ButtonLink icon={FileCode} href={`/create${query({ ns })}`}>
            Create from YAML
          </ButtonLink>
        </>
      }
    >
      Start with a container image, a Compose file or a Git repository. You can also use kubectl or Helm.
    </Empty>
  </Card>
)

export function Overview() {
  const ns = useNamespace()
  const problems = useProblems(ns)
  const nodes = useNodes(ns)
  const applications = useTable({ resource: 'applications', namespace: ns, sort: 'health', limit: shortList }).data
  const mayReadHistory = useAllowed(readHistory(ns))
  const nodeCount = nodes.data?.filter((node) => node.name).length
  const isEmpty = applications?.total === 0
  const summary = [
    applications && count(applications.total, 'application'),
    nodes.data &&
      count(
        nodes.data.reduce((sum, node) => sum + node.pods.length, 0),
        'pod',
      ),
    nodeCount && count(nodeCount, 'node'),
  ]
  const allChanges = (
    <Link className="link small" href={`/changes${query({ ns })}`}>
      All changes
    </Link>
  )
  return (
    <Page title="Overview" description={summary.filter(Boolean).join(' · ') || '\u00a0'}>
      <div className="overview">
        <div className="stack">
          {isEmpty && !problems.data?.total && !problems.data?.incomplete.length ? (
            <Welcome ns={ns} />
          ) : problems.data?.total === 0 && !problems.data.incomplete.length && !problems.error ? (
            <AllClear />
          ) : (
            <Card title="Problems" note={problems.data?.total || ''} flush>
              <Loaded remote={problems}>{(data) => <Problems {...data} />}</Loaded>
            </Card>
          )}
          <Recovering incidents={problems.data?.recovering} />
          <Notices notices={problems.data?.notices} />
          <Protection />
          <Card title="Nodes and pods" actions={<Legend />}>
            <Loaded remote={nodes}>{(data) => <NodeMap nodes={data} namespace={ns} />}</Loaded>
          </Card>
          {applications && !isEmpty && <Applications table={applications} problems={problems.data?.problems} ns={ns} />}
        </div>
        <div className="stack">
          <Capacity nodes={nodes.data} namespace={ns} />
          {mayReadHistory && (
            <Card title="Recent changes" actions={allChanges} flush>
              <Suspense fallback={<Loading />}>
                <ChangeList namespace={ns} limit={5} />
              </Suspense>
            </Card>
          )}
        </div>
      </div>
    </Page>
  )
}
