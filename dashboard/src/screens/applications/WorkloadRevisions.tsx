import { History } from 'lucide-react'
import { lazy } from 'react'
import { listChanges } from '../../api/history'
import { useLoad } from '../../api/remote'
import { Card } from '../../ui/Page'
import { Empty } from '../../ui/States'
import { RevisionTable } from '../projects/Revisions'
import type { App } from './related'
import { describeRevisions } from './revisions'

const RollbackDialog = lazy(() => import('./Rollback'))

/** The revisions of a workload's pod template. Authors and changes come from the history, if the user may read it. */
export function WorkloadRevisions({ app: { ref, workload, revisions, service } }: { app: App }) {
  const history = useLoad([ref, revisions[0]?.number], (signal) => listChanges(ref, 100, signal), {
    refresh: 15_000,
    keepWhile: ref,
  })
  return (
    <Card flush>
      {revisions.length === 0 ? (
        <Empty icon={History} title="No revisions" />
      ) : (
        <RevisionTable
          revisions={describeRevisions(revisions, history.data?.changes ?? [], service?.health)}
          needs={{ verb: 'patch', ...ref }}
          dialog={({ number }) => <RollbackDialog object={ref} workload={workload} revision={number} />}
        />
      )}
    </Card>
  )
}
