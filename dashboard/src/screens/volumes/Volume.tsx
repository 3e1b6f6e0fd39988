import type { PersistentVolumeClaim } from 'kubernetes-types/core/v1'
import { useParams } from 'wouter'
import { query } from '../../api/http'
import { useObject } from '../../api/objects'
import { Events } from '../../objects/Events'
import { ObjectMenu } from '../../objects/ObjectMenu'
import { Card, Page } from '../../ui/Page'
import { Loaded, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { VolumeStatus } from './Cells'
import { DownloadButton } from './Download'
import { usePoints, useVolumes } from './load'
import { Progress, useProgress } from './Progress'
import { SnapshotButton } from './Snapshot'
import { Details, Protection } from './Summary'
import { Timeline } from './Timeline'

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
  const points = usePoints(claim === undefined ? null : { namespace, claim: name }, [
    claim?.spec?.volumeName,
    restoring,
  ])
  const installed = !points.data?.gaps.some(
    (gap) => gap.source === 'SOURCE_SNAPSHOT' && gap.cause === 'CAUSE_NOT_INSTALLED',
  )
  const recoverable = !!points.data?.points.length
  const actions = claim && (
    <>
      {claim.status?.phase === 'Bound' && (
        <>
          <SnapshotButton claim={ref} installed={installed} onCreated={points.reload} />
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
            {progress && <Progress namespace={namespace} progress={progress} />}
            {claim && volume ? (
              <div className="columns">
                <Details volume={volume} claim={claim} />
                <Protection volume={volume} {...described} />
              </div>
            ) : (
              <Notice>
                {recoverable
                  ? 'This volume was deleted. Restore it under its former name, and then deploy its application again.'
                  : 'No volume has this name now.'}
              </Notice>
            )}
            <Card title="Restore points" flush>
              <Loaded remote={points}>{(data) => <Timeline {...data} exists={!!claim} />}</Loaded>
            </Card>
            {claim && <Events object={ref} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}
