import { Ellipsis, Link2, Pencil, Trash2, UserPlus, Users as UsersIcon } from 'lucide-react'
import { account } from '../../api/account'
import type { session, view } from '../../api/messages'
import { useRpc } from '../../api/remote'
import { count, formatDateTime } from '../../lib/format'
import { useStore } from '../../lib/store'
import { useParameter } from '../../lib/url'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { SearchField } from '../../ui/Field'
import { Menu, MenuItem } from '../../ui/Menu'
import { Card, Page, SimpleTable } from '../../ui/Page'
import { Empty, Loaded } from '../../ui/States'
import { Status, Tag } from '../../ui/Status'
import { byRole } from './roles'
import { InviteDialog, NewLinkDialog, RemoveDialog, RoleDialog, type UserProps } from './UserDialogs'
import './users.css'

/** With more users than shortList, the page has a filter. It shows at most maxRows. */
const shortList = 10
const maxRows = 200

const states: Record<session.UserState, [view.Health, string]> = {
  USER_STATE_UNSPECIFIED: ['HEALTH_UNSPECIFIED', ''],
  USER_STATE_NO_PASSWORD: ['HEALTH_INACTIVE', 'No password'],
  USER_STATE_EXPIRED: ['HEALTH_DEGRADED', 'Expired'],
  USER_STATE_INVITED: ['HEALTH_PROGRESSING', 'Invited'],
  USER_STATE_ACTIVE: ['HEALTH_HEALTHY', 'Active'],
}

function Roles({ user: { roles, groups } }: Pick<UserProps, 'user'>) {
  if (roles.length + groups.length === 0) return <span className="muted">No role</span>
  return (
    <ul className="user-roles">
      {byRole(roles).map(([role, namespaces]) => (
        <li key={role}>
          {role}{' '}
          {(role !== 'cluster-admin' || namespaces.length > 0) && (
            <span className="muted">in {namespaces.join(', ') || 'all namespaces'}</span>
          )}
        </li>
      ))}
      {groups.length > 0 && <li className="muted">Member of {groups.join(', ')}</li>}
    </ul>
  )
}

function Expiry({ user: { state, expires, hasInvitation } }: Pick<UserProps, 'user'>) {
  if (!expires) return null
  const subject =
    state === 'USER_STATE_EXPIRED' ? 'Since' : state === 'USER_STATE_INVITED' ? 'Link valid until' : 'Valid until'
  const withinADay = Math.abs(Date.parse(expires) - Date.now()) < 86400_000
  return (
    <span className="muted">
      {subject}{' '}
      <time dateTime={expires} title={formatDateTime(expires)}>
        {withinADay
          ? formatDateTime(expires)
          : new Date(expires).toLocaleDateString(undefined, { dateStyle: 'medium' })}
      </time>
      {hasInvitation && state === 'USER_STATE_ACTIVE' && ', new link unused'}
    </span>
  )
}

const Actions = (props: UserProps) => (
  <Menu trigger={<Button variant="quiet" icon={Ellipsis} label={`Actions for ${props.user.name}`} />}>
    <MenuItem icon={Pencil} onAction={() => openDialog(<RoleDialog {...props} />)}>
      Change role
    </MenuItem>
    <MenuItem icon={Link2} onAction={() => openDialog(<NewLinkDialog {...props} />)}>
      New link
    </MenuItem>
    <MenuItem icon={Trash2} danger onAction={() => openDialog(<RemoveDialog {...props} />)}>
      Remove
    </MenuItem>
  </Menu>
)

function UserTable({ users, reload }: { users: session.User[]; reload(): void }) {
  const me = useStore(account)?.name
  const [filter, setFilter] = useParameter('q')
  const matches = users.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()))
  return (
    <div className="stack users">
      {(users.length > shortList || filter) && (
        <SearchField label="Filter by name" value={filter} onChange={setFilter} />
      )}
      <Card flush>
        <SimpleTable
          label="Users"
          rows={matches.slice(0, maxRows)}
          rowKey={({ name }) => name}
          columns={[
            [
              'Name',
              ({ name }) => (
                <>
                  <strong>{name}</strong> {name === me && <Tag>You</Tag>}
                </>
              ),
            ],
            ['Roles', (user) => <Roles user={user} />],
            ['State', ({ state }) => <Status health={states[state][0]}>{states[state][1]}</Status>],
            ['Expiry', (user) => <Expiry user={user} />],
            ['', (user) => <Actions user={user} reload={reload} />],
          ]}
        />
      </Card>
      {matches.length > maxRows && (
        <p className="muted">Use the filter to find {count(matches.length - maxRows, 'more user')}.</p>
      )}
    </div>
  )
}

export default function Users() {
  const remote = useRpc('muster.session.v1.UserService/ListUsers', {}, { refresh: 10_000 })
  const invite = remote.data && (
    <Button variant="primary" icon={UserPlus} onPress={() => openDialog(<InviteDialog reload={remote.reload} />)}>
      Invite a user
    </Button>
  )
  return (
    <Page title="Users" description="Who can log in, and with which role" actions={invite}>
      <Loaded remote={remote}>
        {({ users }) =>
          users.length > 0 ? (
            <UserTable users={users} reload={remote.reload} />
          ) : (
            <Card>
              <Empty icon={UsersIcon} title="No users yet">
                Invite a user with a role, and send them the link. The link gives them a password.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  )
}
