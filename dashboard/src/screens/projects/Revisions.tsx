import { History } from 'lucide-react'
import type { ReactNode } from 'react'
import { query } from '../../api/http'
import type { view } from '../../api/messages'
import type { Ref } from '../../api/objects'
import type { Permission } from '../../api/permissions'
import { useProject } from '../../api/views'
import { objectLink } from '../../lib/links'
import { Button, ButtonLink } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Loaded, Notice } from '../../ui/States'
import { Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { RollBackDialog } from './actions/RollBackDialog'
import type { Project } from './project'
import { Outcome, RevisionChanges } from './Revision'
import { TargetPicker } from './TargetPicker'
import './project.css'

/** The number of revisions in an application's overview. */
const latestCount = 3

const None = () => (
  <Card>
    <Empty icon={History} title="No revisions">
      Each deployment creates a revision. To see revisions, you need permission to list ConfigMaps.
    </Empty>
  </Card>
)

const deployed = ({ time, author, origin }: view.Revision) => (
  <>
    <Age time={time} suffix=" ago" />
    <div className="muted small">{[author && `by ${author}`, origin].filter(Boolean).join(' · ')}</div>
  </>
)

interface TableProps {
  /** The current revision is first. */
  revisions: view.Revision[]
  /** What a rollback needs. */
  needs: Permission
  dialog(revision: view.Revision): ReactNode
}

/** One row for each revision, for a flush Card. */
export function RevisionTable({ revisions, needs, dialog }: TableProps) {
  const [newest] = revisions
  const action = (revision: view.Revision) =>
    revision === newest ? (
      <Tag>Current</Tag>
    ) : (
      <Button
        icon={History}
        label={`Roll back to revision ${revision.number}`}
        needs={needs}
        onPress={() => openDialog(dialog(revision))}
      >
        Roll back
      </Button>
    )
  return (
    <div className="project-table project-revisions">
      <SimpleTable
        label="Revisions"
        rows={revisions}
        rowKey={({ number }) => String(number)}
        columns={[
          ['Revision', ({ number }) => <strong className="number">{number}</strong>],
          ['Result', (revision) => <Outcome revision={revision} newest={revision === newest} />],
          ['Deployed', deployed],
          ['Changes', (revision) => <RevisionChanges revision={revision} />],
          ['', action],
        ]}
      />
    </div>
  )
}

interface RecordProps {
  application: Required<Ref>
  /** The application's name for the user. */
  title: string
  record: view.ApplicationRecord | undefined
  /** The page with all revisions, if only the latest are shown. */
  all?: string
}

function RecordRevisions({ application: { resource, namespace, name }, title, record, all }: RecordProps) {
  if (record?.failure) return <Notice tone="warn">{record.failure}</Notice>
  if (!record?.revisions.length) return all ? null : <None />
  const target = { kind: resource === 'compose' ? 'KIND_COMPOSE' : 'KIND_MANIFESTS', namespace, name } as const
  const more = all && record.revisions.length > latestCount && (
    <ButtonLink variant="quiet" href={all}>
      Show all {record.revisions.length}
    </ButtonLink>
  )
  return (
    <Card title={all && 'Latest revisions'} actions={more} flush>
      <RevisionTable
        revisions={all ? record.revisions.slice(0, latestCount) : record.revisions}
        needs={{ verb: 'update', resource: 'configmaps', namespace }}
        dialog={(revision) => <RollBackDialog target={target} title={title} revision={revision} />}
      />
    </Card>
  )
}

function TargetRevisions(props: Omit<RecordProps, 'record'>) {
  const remote = useProject(props.application)
  if (props.all) return <RecordRevisions {...props} record={remote.data?.record} />
  return <Loaded remote={remote}>{({ record }) => <RecordRevisions {...props} record={record} />}</Loaded>
}

/** The revisions of an application, or of each target of a Git source. With latest, it shows a few, or nothing. */
export function Revisions({ project, latest }: { project: Project; latest?: boolean }) {
  const { kind, namespace, name, record, git } = project
  const application = { resource: kind, namespace, name }
  const all = latest ? objectLink(application) + query({ tab: 'revisions' }) : undefined
  if (kind !== 'git') return <RecordRevisions application={application} title={name} record={record} all={all} />
  if (latest && git?.targets.length !== 1) return null
  return (
    <TargetPicker project={project} none={!latest && <None />}>
      {(application, title) => <TargetRevisions application={application} title={title} all={all} />}
    </TargetPicker>
  )
}
