import { rpc } from '../../api/http'
import type { cluster, view } from '../../api/messages'
import { count, formatDuration } from '../../lib/format'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Card, SimpleTable } from '../../ui/Page'
import { Status, Tag } from '../../ui/Status'
import { toast } from '../../ui/Toasts'
import { AdminDialog } from './AdminDialog'

const states: Record<cluster.MemberState, [view.Health, string]> = {
  MEMBER_STATE_UNSPECIFIED: ['HEALTH_INACTIVE', 'Unknown'],
  MEMBER_STATE_HEALTHY: ['HEALTH_HEALTHY', 'Healthy'],
  MEMBER_STATE_CATCHING_UP: ['HEALTH_PROGRESSING', 'Catching up'],
  MEMBER_STATE_LEADERLESS: ['HEALTH_DEGRADED', 'No leader'],
  MEMBER_STATE_UNREACHABLE: ['HEALTH_FAILING', 'Unreachable'],
  MEMBER_STATE_DISK_FULL: ['HEALTH_FAILING', 'Disk full'],
  MEMBER_STATE_DISK_FAILED: ['HEALTH_FAILING', 'Disk failed'],
}

function role({ leader, voter, awaitsThird }: cluster.Member) {
  if (leader) return <strong>Leader</strong>
  return voter ? 'Follower' : awaitsThird ? 'Votes when a third server joins' : 'Non-voter'
}

function Transfer({ to, reload }: { to: string; reload(): void }) {
  const run = async () => {
    const { id } = await rpc('muster.cluster.v1.ClusterService/TransferLeadership', { id: to })
    toast(`${id} is the leader.`)
    reload()
  }
  return (
    <AdminDialog title={`Transfer leadership to ${to}?`} action={{ label: 'Transfer leadership', run }}>
      <p>Writes pause briefly while the leader changes. Pods keep running.</p>
    </AdminDialog>
  )
}

const none = <span className="muted">–</span>

export function Servers({
  members,
  responding,
  reload,
}: {
  members: cluster.Member[]
  responding: string
  reload(): void
}) {
  const transfer = ({ id, voter, leader, state }: cluster.Member) =>
    voter &&
    !leader &&
    state === 'MEMBER_STATE_HEALTHY' && (
      <Button variant="quiet" onPress={() => openDialog(<Transfer to={id} reload={reload} />)}>
        Transfer leadership
      </Button>
    )
  const name = ({ id }: cluster.Member) => (
    <span className="row">
      <strong>{id}</strong>
      {id === responding && members.length > 1 && <Tag>this server</Tag>}
    </span>
  )
  return (
    <Card title="Servers" note={count(members.length, 'Raft member')} flush>
      <SimpleTable
        label="Servers"
        rows={members}
        rowKey={({ id }) => id}
        columns={[
          ['Name', name],
          ['Status', ({ state }) => <Status health={states[state][0]}>{states[state][1]}</Status>],
          ['Role', role],
          ['Lag', ({ lag, leader }) => (leader || lag === undefined ? none : count(Number(lag), 'entry', 'entries'))],
          [
            'Last contact',
            ({ lastContact }) => (lastContact ? `${formatDuration(Number.parseFloat(lastContact))} ago` : none),
          ],
          ['Address', ({ restAddress, raftAddress }) => restAddress || raftAddress],
          ['Version', ({ version }) => version || none],
          ['', transfer],
        ]}
      />
    </Card>
  )
}
