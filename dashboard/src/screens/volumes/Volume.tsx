import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { useParams } from 'wouter'
import { query } from '../../api/http'
import { useObject } from '../../api/objects'
import { Events } from '../../objects/Events'
import { ObjectMenu } from '../../objects/ObjectMenu'
import { Page } from '../../ui/Page'
import { Loaded, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { useMoments } from '../restore/load'
import { RestorePointsCard } from '../restore/RestorePoints'
import { VolumeStatus } from './Cells'
import { DownloadButton } from './Download'
import { useVolumes } from './load'
import { Progress, useProgress } from './Progress'
import { SnapshotButton } from './Snapshot'
import { Details, Protection } from './Summary'

/** The page of a PVC. The PVC and its namespace need not exist. */
export default function Volume() {
  const { namespace, name } = useParams<{ namespace: string; name: string }>()
  const ref = { resource: 'persistentvolumeclaims', namespace, name }
  const remote = useObject<PersistentVolumeClaim>(ref)
  const claim = remote.data
  const described = useVolumes(claim ? [claim] : [])
  const [volume] = described.volumes
  const progress = useProgress(ref, !!claim && !claim.metadata?.deletionTimestamp)
  const restoring = progress?.phase === 'PHASE_COPYING' || progress?.phase === 'PHASE_RESTARTING'
  const target = { namespace, kind: 'pvc', name }
  const points = useMoments(claim === undefined ? null : target, [claim?.spec?.volumeName, restoring])
  const recoverable = !!points.data?.timelines[0]?.moments.length
  const actions = claim && (
    <>
      {claim.status?.phase === 'Bound' && (
        <>
          <SnapshotButton claim={ref} />
          <DownloadButton claim={ref} />
        </>
      )}
      <ObjectMenu object={ref} />
    </>
  )
  const deleted = recoverable && (
    <Status health="HEALTH_INACTIVE" variant="badge">
      Deleted
    </Status>
  )
  return (
    <Page
      title={name}
      parents={[
        ['Volumes', '/volumes'],
        [namespace, `/volumes${query({ ns: namespace })}`],
      ]}
      badge={volume ? <VolumeStatus {...volume} variant="badge" /> : deleted}
      actions={actions}
    >
      <Loaded remote={remote}>
        {() => (
          <>
            {progress && <Progress claim={ref} progress={progress} />}
            {claim && volume ? (
              <div className="columns">
                <Details volume={volume} claim={claim} />
                <Protection volume={volume} {...described} />
              </div>
            ) : (
              <Notice>
                {recoverable
                  ? 'This volume was deleted. If its application was deleted too, restore the application under Applications instead.'
                  : 'No volume has this name now.'}
              </Notice>
            )}
            <RestorePointsCard title="Restore points" target={target} remote={points} />
            {claim && <Events object={ref} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}
