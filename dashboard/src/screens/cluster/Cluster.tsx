import type { ReactNode } from 'react'
import { Link } from 'wouter'
import type { view } from '../../api/messages'
import { useProblems } from '../../api/views'
import { count, formatDateTime, formatDuration } from '../../lib/format'
import { ProblemCard } from '../../objects/Problems'
import { Card, Facts, Page, SimpleTable } from '../../ui/Page'
import { Loaded, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { useControlPlane } from './controlPlane'
import { JoinButton } from './Join'
import { quorumOf } from './quorum'
import { Servers } from './Servers'
import { Upgrade, unfinished, upgradeTitle } from './Upgrade'
import './cluster.css'

type ControlPlane = view.GetControlPlaneResponse

/** A headline value. A missing one is a risk. */
const Figure = ({ label, value, children }: { label: string; value: ReactNode; children: ReactNode }) => (
  <div className="card">
    <span className="muted">{label}</span>
    <strong className={`truncate ${value ? '' : 'warn'}`}>{value || 'None'}</strong>
    <span className="muted small">{children}</span>
  </div>
)

function Problems() {
  const problems = useProblems('').data?.problems.filter(({ subject }) => !subject)
  return <ProblemCard problems={problems} />
}

function Summary({ raft, backups, upgrade }: ControlPlane) {
  const members = raft?.members ?? []
  const { tolerates, explanation } = quorumOf(members)
  const versions = [...new Set(members.map(({ version }) => version).filter(Boolean))]
  const listed = backups?.places.flatMap((place) => place.files) ?? []
  const files = listed.filter((file) => file.tried && !file.trialError && !file.volumesFailed)
  const [newest] = files.sort((a, b) => Date.parse(b.taken ?? '') - Date.parse(a.taken ?? ''))
  return (
    <div className="columns figures cluster-figures">
      <Figure label="Fault tolerance" value={tolerates > 0 && count(tolerates, 'server')}>
        {members.length < 3 && tolerates === 0
          ? `Add ${count(3 - members.length, 'server')} to tolerate one failure`
          : explanation}
      </Figure>
      <Figure label="Last backup" value={newest && <Age time={newest.taken} suffix=" ago" />}>
        {newest ? 'Passed its test restore' : 'No backup has passed a test restore yet'} ·{' '}
        <Link className="link" href="/backups">
          All backups
        </Link>
      </Figure>
      <Figure label={versions.length > 1 ? 'Versions' : 'Version'} value={versions.join(', ') || 'Unknown'}>
        {upgrade && !unfinished(upgrade) ? (
          <>
            {upgradeTitle(upgrade)} finished <Age time={upgrade.since} suffix=" ago" />
          </>
        ) : (
          `Feature level ${raft?.level}`
        )}
      </Figure>
    </div>
  )
}

function Validity({ notBefore = '', notAfter = '', renews }: view.Certificate) {
  const left = (Date.parse(notAfter) - Date.now()) / 1000
  if (left <= 0) return <Status health="HEALTH_FAILING">Expired</Status>
  // An automatic renewal happens long before the last tenth of the period.
  const soon = left < (renews ? (Date.parse(notAfter) - Date.parse(notBefore)) / 10_000 : 90 * 86400)
  return (
    <Status health={soon ? 'HEALTH_DEGRADED' : 'HEALTH_HEALTHY'}>
      <time dateTime={notAfter} title={formatDateTime(notAfter)}>
        Expires in {formatDuration(left)}
      </time>
    </Status>
  )
}

function Sections({ data, reload }: { data: ControlPlane; reload(): void }) {
  const { raft, server, upgrade, certificates } = data
  const members = raft?.members ?? []
  const network = raft?.networking
  const both = (field: 'podCidr' | 'serviceCidr') =>
    [network?.[field], network?.second?.[field]].filter(Boolean).join(', ')
  return (
    <>
      {quorumOf(members).tolerates < 0 && (
        <Notice tone="bad">
          {server} cannot reach a quorum of servers, so it cannot read or change objects. Pods keep running. Start the
          unreachable servers, or repair the network between the servers. If they are permanently lost, follow the
          disaster recovery guide.
        </Notice>
      )}
      <Problems />
      <Summary {...data} />
      {upgrade && unfinished(upgrade) && <Upgrade upgrade={upgrade} />}
      <Servers members={members} responding={server} reload={reload} />
      <div className="columns">
        <Card title="Certificates" flush>
          <SimpleTable
            label="Certificates"
            rows={certificates}
            rowKey={({ name, notAfter }) => name + notAfter}
            columns={[
              ['Name', ({ name }) => name],
              ['Validity', (certificate) => <Validity {...certificate} />],
              ['Renewal', ({ renews }) => (renews ? 'Automatic' : <code>muster rotate ca</code>)],
            ]}
          />
        </Card>
        <Card title="Cluster">
          <Facts
            facts={[
              ['ID', raft?.clusterId],
              ['Feature level', raft?.level],
              ['Pod CIDR', both('podCidr')],
              ['Service CIDR', both('serviceCidr')],
              ['DNS domain', network?.clusterDomain],
            ]}
          />
        </Card>
      </div>
    </>
  )
}

export default function Cluster() {
  const remote = useControlPlane()
  const quorum = remote.data && !remote.error && quorumOf(remote.data.raft?.members ?? [])
  return (
    <Page
      title="Control plane"
      description="The servers that store the state of the cluster"
      badge={
        quorum && (
          <Status health={quorum.health} variant="badge">
            {quorum.word}
          </Status>
        )
      }
      actions={remote.data && <JoinButton machine="server" />}
    >
      <Loaded remote={remote} lines={6}>
        {(data) => <Sections data={data} reload={remote.reload} />}
      </Loaded>
    </Page>
  )
}
