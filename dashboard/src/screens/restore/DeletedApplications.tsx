import { ArchiveRestore } from 'lucide-react'
import { useAllowed } from '../../api/permissions'
import { count } from '../../lib/format'
import { Button } from '../../ui/Button'
import { Card, SimpleTable } from '../../ui/Page'
import { Notice } from '../../ui/States'
import { Age } from '../../ui/Time'
import { Gaps } from './Gaps'
import { useMoments } from './load'
import { restorePermission } from './Moments'
import { applicationTarget, deletedOf, describeData } from './moments'
import { openRestore } from './RestoreDialog'

/** Lists the deleted applications that have a restore point, if there are any. */
export function DeletedApplications({ namespace }: { namespace: string }) {
  const allowed = useAllowed({ verb: 'list', resource: 'persistentvolumeclaims', namespace })
  const { data, error } = useMoments(allowed ? applicationTarget({ namespace, name: '' }) : null)
  const rows = deletedOf(data?.timelines ?? [])
  if (!data && error?.code) return <Notice tone="warn">Deleted applications cannot be listed: {error.message}</Notice>
  if (!data || rows.length === 0) return null
  return (
    <div className="restore-deleted">
      <Card title="Deleted applications" note={count(rows.length, 'application')} flush>
        <SimpleTable
          label="Deleted applications"
          rows={rows}
          rowKey={({ target }) => `${target.namespace}/${target.name}`}
          columns={[
            ['Name', ({ target }) => <strong>{target.name}</strong>],
            ['Namespace', ({ target }) => target.namespace],
            ['Last state', ({ last }) => <Age time={last.time} suffix=" ago" />],
            ['Restore point', ({ last }) => last.description],
            ['Data', ({ last }) => last.unavailable || describeData(last)],
            [
              '',
              ({ target }) => (
                <Button
                  icon={ArchiveRestore}
                  needs={restorePermission(target.namespace)}
                  onPress={() => openRestore(target)}
                >
                  Restore
                </Button>
              ),
            ],
          ]}
        />
        <Gaps gaps={data.gaps.filter(({ cause }) => cause === 'CAUSE_FAILED')} />
      </Card>
    </div>
  )
}
