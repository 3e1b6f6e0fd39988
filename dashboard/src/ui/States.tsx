import { CircleAlert, CloudOff, Info, Lock, type LucideIcon, SearchX, TriangleAlert } from 'lucide-react'
import type { ReactNode } from 'react'
import type { ApiError } from '../api/errors'
import { describeDenial } from '../api/permissions'
import type { Remote } from '../api/remote'
import { disconnectedSince } from '../api/streams'
import { useStore } from '../lib/store'
import { Button } from './Button'
import { prose } from './Prose'
import './states.css'

interface EmptyProps {
  icon: LucideIcon
  title: string
  children?: ReactNode
  action?: ReactNode
}

export const Empty = ({ icon: Icon, title, children, action }: EmptyProps) => (
  <div className="empty">
    <span className="empty-icon">
      <Icon />
    </span>
    <strong>{title}</strong>
    {children && <p>{prose(children)}</p>}
    {action && <div className="row wrap">{action}</div>}
  </div>
)

export const Loading = ({ lines = 3 }: { lines?: number }) => (
  <div className="loading" role="status" aria-label="Loading">
    {Array.from({ length: lines }, (_, line) => line).map((line) => (
      <span key={line} />
    ))}
  </div>
)

/** Rewords the standard message of RBAC, and leaves other messages as they are. */
function explainDenial(message: string) {
  const [, verb, resource = '', namespace] =
    /cannot (\w+) resource "([^"]+)"(?:.* in the namespace "([^"]+)")?/.exec(message) ?? []
  if (!verb) return message
  return `${describeDenial({ verb, resource, namespace })} ${namespace ? 'Select another namespace, or ask' : 'Ask'} an administrator for a role.`
}

export function Failure({ error, retry }: { error: ApiError; retry?(): void }) {
  const { code, message, temporary } = error
  const [icon, title] =
    code === 403
      ? [Lock, 'You do not have access']
      : code === 404
        ? [SearchX, 'Not found']
        : temporary
          ? [CloudOff, 'Currently unavailable']
          : [CircleAlert, 'This could not be loaded']
  const action = retry && !temporary && code !== 403 && code !== 404 && <Button onPress={retry}>Try again</Button>
  return (
    <Empty icon={icon} title={title} action={action}>
      {code === 403 ? explainDenial(message) : message}
    </Empty>
  )
}

const noticeIcons = { info: Info, warn: TriangleAlert, bad: CircleAlert }

export function Notice({ tone = 'info', children }: { tone?: keyof typeof noticeIcons; children: ReactNode }) {
  const Icon = noticeIcons[tone]
  return (
    <div className={`notice ${tone}`} role={tone === 'bad' ? 'alert' : undefined}>
      <Icon />
      <div className="grow">{prose(children)}</div>
    </div>
  )
}

/** Marks data that can no longer be updated. While the server is unreachable, the banner of the page does that. */
export function Stale({ error }: { error: ApiError | undefined }) {
  const disconnected = useStore(disconnectedSince)
  if (!error || error.code === 0 || disconnected) return null
  return <Notice tone="warn">This may be out of date: {error.message}</Notice>
}

/** Renders remote data, or its loading, forbidden or error state. */
export function Loaded<T>({
  remote,
  lines,
  children,
}: {
  remote: Remote<T>
  lines?: number
  children(data: T): ReactNode
}) {
  const { data, error, reload } = remote
  if (data === undefined) return error ? <Failure error={error} retry={reload} /> : <Loading lines={lines} />
  return (
    <>
      <Stale error={error} />
      {children(data)}
    </>
  )
}
