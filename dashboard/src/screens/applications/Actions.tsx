import type { HorizontalPodAutoscaler } from 'kubernetes-types/autoscaling/v2'
import type { Job } from 'kubernetes-types/batch/v1'
import { History, Pause, Pencil, Play, RotateCw, Scaling, ScrollText, Undo2 } from 'lucide-react'
import { lazy, useState } from 'react'
import { readHistory } from '../../api/history'
import { query, request } from '../../api/http'
import { apiPath, fieldManager, patchObject, type Ref, useObject, useObjects } from '../../api/objects'
import { count } from '../../lib/format'
import { configurableResources, configureLink, logsLink } from '../../lib/links'
import { applicationOf } from '../../objects/application'
import { ObjectMenu } from '../../objects/ObjectMenu'
import { Button, ButtonLink } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { askToRestart } from '../projects/ServiceActions'
import { type App, autoscalers } from './related'
import { controlledBy, jobState, manualJob, nameOf, type Workload } from './workload'

const RollbackDialog = lazy(() => import('./Rollback'))
const UndoDialog = lazy(async () => ({ default: (await import('../../objects/Undo')).UndoDialog }))

const whole = (text: string) => (/^\d{1,9}$/.test(text) ? Number(text) : Number.NaN)

/** Follows the workload while a dialog is open, so that the dialog's warnings stay true. */
const useCurrent = ({ ref, workload }: App) => useObject<Workload>(ref).data ?? workload

const deletesVolumes = ({ spec }: Workload, replicas: number) =>
  replicas < (spec?.replicas ?? 1) && spec?.persistentVolumeClaimRetentionPolicy?.whenScaled === 'Delete'

const volumeWarning = (
  <Notice tone="warn">The volumes of the removed pods are deleted, because of the policy whenScaled: Delete.</Notice>
)

function ScaleDialog({ app }: { app: App }) {
  const { ref, autoscaler } = app
  const workload = useCurrent(app)
  const current = workload.spec?.replicas ?? 1
  const [text, setText] = useState(String(current))
  const replicas = whole(text)
  const losesData = deletesVolumes(workload, replicas)
  const run = async () => {
    await patchObject(ref, { spec: { replicas } }, 'scale')
    toast(`Scaling ${ref.name} to ${count(replicas, 'replica')}.`)
  }
  return (
    <Dialog
      title={`Scale ${ref.name}`}
      action={{
        label: 'Scale',
        run,
        danger: losesData || (replicas === 0 && current > 0),
        disabled: Number.isNaN(replicas) || replicas === current,
      }}
      confirmText={losesData ? ref.name : undefined}
    >
      <Field
        label="Replicas"
        type="number"
        min={0}
        value={text}
        onChange={setText}
        hint={`Currently ${current}.`}
        autoFocus
      />
      {autoscaler && (
        <Notice>The autoscaler {nameOf(autoscaler)} is inactive at 0 replicas, and takes over again at 1.</Notice>
      )}
      {replicas === 0 && current > 0 && (
        <Notice tone="warn">All pods terminate, and {ref.name} stops serving requests.</Notice>
      )}
      {losesData && volumeWarning}
    </Dialog>
  )
}

/** An autoscaler would revert a change of the replicas, so this dialog changes its limits. */
function AutoscaleDialog({ app, autoscaler }: { app: App; autoscaler: HorizontalPodAutoscaler }) {
  const { ref } = app
  const workload = useCurrent(app)
  const [min, setMin] = useState(String(autoscaler.spec?.minReplicas ?? 1))
  const [max, setMax] = useState(String(autoscaler.spec?.maxReplicas))
  const spec = { minReplicas: whole(min), maxReplicas: whole(max) }
  const run = async () => {
    await patchObject({ ...ref, resource: autoscalers, name: nameOf(autoscaler) }, { spec })
    toast(`${ref.name} now scales between ${min} and ${max} replicas.`)
  }
  const error = spec.maxReplicas < spec.minReplicas ? 'The maximum must be at least the minimum.' : undefined
  const losesData = deletesVolumes(workload, spec.maxReplicas)
  return (
    <Dialog
      title={`Scale ${ref.name}`}
      action={{ label: 'Set limits', run, danger: losesData, disabled: !(spec.maxReplicas >= spec.minReplicas) }}
      confirmText={losesData ? ref.name : undefined}
    >
      <p className="muted">
        The autoscaler {nameOf(autoscaler)} sets the number of replicas, currently {workload.spec?.replicas}. To fix the
        number, set both limits to it.
      </p>
      <Field label="Minimum replicas" type="number" min={0} value={min} onChange={setMin} autoFocus />
      <Field label="Maximum replicas" type="number" min={1} value={max} onChange={setMax} error={error} />
      {losesData && volumeWarning}
    </Dialog>
  )
}

export function RunDialog({ object: ref }: { object: Ref }) {
  const workload = useObject<Workload>(ref).data ?? {}
  const all = useObjects<Job>('jobs.batch', { namespace: ref.namespace })
  const jobs = controlledBy(workload, all.data)
  const isLoading = !workload.spec || !(all.data || all.error)
  const run = async () => {
    const body = manualJob(workload, jobs, Date.now())
    await request((await apiPath({ resource: 'jobs.batch', namespace: ref.namespace })) + query({ fieldManager }), {
      body,
    })
    toast(`Started the Job ${nameOf(body)}.`)
  }
  return (
    <Dialog title={`Run ${ref.name} now`} action={{ label: 'Run now', run, disabled: isLoading }}>
      <p>This creates a Job from the template of the CronJob. The schedule does not change.</p>
      {jobs.some((job) => jobState(job)[1] === 'Running') && (
        <Notice tone="warn">Another run has not finished. The concurrency policy does not apply to manual runs.</Notice>
      )}
    </Dialog>
  )
}

function PauseDialog({ app: { ref, kind }, verb, spec }: { app: App; verb: string; spec: object }) {
  const effect = {
    Deployment: 'The changes since the rollout was paused are rolled out.',
    CronJob:
      verb === 'Suspend'
        ? 'No more runs are scheduled. Running Jobs continue.'
        : 'If a run was missed, it may start immediately.',
    Job:
      verb === 'Suspend'
        ? 'The running pods are terminated. Completed pods still count.'
        : 'The Job starts its remaining pods.',
  }[kind]
  return (
    <Dialog title={`${verb} ${ref.name}`} action={{ label: verb, run: () => patchObject(ref, { spec }) }}>
      <p>{effect}</p>
    </Dialog>
  )
}

export function Actions({ app }: { app: App }) {
  const { ref, kind, workload } = app
  const { paused, suspend, replicas } = workload.spec ?? {}
  const patch = { verb: 'patch', ...ref }
  const autoscaler = replicas === 0 ? undefined : app.autoscaler
  const pause = (verb: string, spec: object) => () => openDialog(<PauseDialog app={app} verb={verb} spec={spec} />)
  const suspendable = kind === 'CronJob' ? !suspend : kind === 'Job' && jobState(workload as Job)[1] === 'Running'
  const undo = () =>
    openDialog(<UndoDialog namespace={ref.namespace} object={ref} application={applicationOf(workload)} />)
  const extra = [
    { children: 'View logs', icon: ScrollText, href: logsLink(ref) },
    suspendable && { children: 'Suspend', icon: Pause, needs: patch, onAction: pause('Suspend', { suspend: true }) },
    { children: 'Undo the latest change', icon: Undo2, needs: readHistory(ref.namespace), onAction: undo },
  ].filter((item) => !!item)
  return (
    <>
      {(paused || suspend) && (
        <Button icon={Play} needs={patch} onPress={pause('Resume', paused ? { paused: false } : { suspend: false })}>
          Resume
        </Button>
      )}
      {configurableResources.includes(ref.resource) && (
        <ButtonLink icon={Pencil} href={configureLink(ref)} needs={{ verb: 'update', ...ref }}>
          Edit
        </ButtonLink>
      )}
      {app.scalable && (
        <Button
          icon={Scaling}
          needs={
            autoscaler
              ? { ...patch, resource: autoscalers, name: nameOf(autoscaler) }
              : { ...patch, subresource: 'scale' }
          }
          onPress={() =>
            openDialog(autoscaler ? <AutoscaleDialog app={app} autoscaler={autoscaler} /> : <ScaleDialog app={app} />)
          }
        >
          Scale
        </Button>
      )}
      {!kind.endsWith('Job') && (
        <>
          <Button icon={RotateCw} needs={patch} onPress={() => askToRestart(ref, app.service)}>
            Restart
          </Button>
          <Button
            icon={History}
            needs={patch}
            onPress={() => openDialog(<RollbackDialog object={ref} workload={workload} />)}
          >
            Roll back
          </Button>
        </>
      )}
      {kind === 'CronJob' && (
        <Button
          icon={Play}
          needs={{ verb: 'create', resource: 'jobs.batch', namespace: ref.namespace }}
          onPress={() => openDialog(<RunDialog object={ref} />)}
        >
          Run now
        </Button>
      )}
      <ObjectMenu object={ref} extra={extra} />
    </>
  )
}
