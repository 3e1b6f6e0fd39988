import { History } from 'lucide-react'
import type { view } from '../../api/messages'
import type { Ref } from '../../api/objects'
import { useProject } from '../../api/views'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty, Loaded, Notice } from '../../ui/States'
import { Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { RollBackDialog } from './actions/RollBackDialog'
import type { Project } from './project'
import { Outcome, RevisionChanges } from './Revision'
import { TargetPicker } from './TargetPicker'

const None = () => (
  <Card>
    <Empty icon={History} title="No revisions">
      Each deployment creates a revision, once the cluster has feature level 6. To see revisions, you need permission to
      list ConfigMaps.
    </Empty>
  </Card>
)

interface TableProps {
  application: Required<Ref>
  /** The application's name for the user. */
  title: string
  record: view.ApplicationRecord | undefined
}

function RevisionTable({ application: { resource, namespace, name }, title, record }: TableProps) {
  if (record?.failure) return <Notice tone="warn">{record.failure}</Notice>
  const newest = record?.revisions[0]
  if (!newest) return <None />
  const target = { kind: resource === 'compose' ? 'KIND_COMPOSE' : 'KIND_MANIFESTS', namespace, name } as const
  const action = (revision: view.Revision) =>
    revision === newest ? (
      <Tag>Current</Tag>
    ) : (
      <Button
        icon={History}
        needs={{ verb: 'update', resource: 'configmaps', namespace }}
        onPress={() => openDialog(<RollBackDialog target={target} title={title} revision={revision} />)}
      >
        Roll back
      </Button>
    )
  return (
    <Card flush>
      <div className="project-table project-revisions">
        <SimpleTable
          label="Revisions"
          rows={record.revisions}
          rowKey={({ number }) => String(number)}
          columns={[
            ['Revision', ({ number }) => <strong className="number">{number}</strong>],
            ['Outcome', (revision) => <Outcome revision={revision} newest={revision === newest} />],
            ['Deployed', ({ time }) => <Age time={time} suffix=" ago" />],
            ['Author', ({ author }) => author],
            ['Origin', ({ origin }) => origin],
            ['Changes', (revision) => <RevisionChanges revision={revision} />],
            ['', action],
          ]}
        />
      </div>
    </Card>
  )
}

function TargetRevisions({ application, title }: Omit<TableProps, 'record'>) {
  const remote = useProject(application)
  return (
    <Loaded remote={remote}>
      {({ record }) => <RevisionTable application={application} title={title} record={record} />}
    </Loaded>
  )
}

/** The revisions of a Compose project, or of each target of a Git source. */
export function Revisions({ project }: { project: Project }) {
  const { kind, namespace, name, record } = project
  if (kind !== 'git')
    return <RevisionTable application={{ resource: kind, namespace, name }} title={name} record={record} />
  return (
    <TargetPicker project={project} none={<None />}>
      {(application, title) => <TargetRevisions application={application} title={title} />}
    </TargetPicker>
  )
}
