import type { Pod } from 'kubernetes-types/core/v1'
import { Play, RotateCw, ScrollText, SquareTerminal } from 'lucide-react'
import { useState } from 'react'
import { toApiError } from '../../api/errors'
import type { view } from '../../api/messages'
import { getObject, listObjects, type Ref } from '../../api/objects'
import { dock } from '../../shell/dockState'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { SelectField } from '../../ui/Field'
import { toast } from '../../ui/Toasts'
import { RestartDialog } from '../applications/RestartDialog'
import { selectorText, type Workload } from '../applications/workload'
import { perform } from './actions/perform'
import type { Service } from './project'
import { type Shell, shellsOf } from './shells'

interface Props {
  service: Service
  /** The service's name for the user. */
  name: string
}

const openShell = ({ namespace }: view.Reference, { pod, container }: Shell) =>
  dock({ type: 'terminal', namespace, pod, container })

function PodChoice({ service, name, shells }: Props & { shells: Shell[] }) {
  const [chosen, choose] = useState(shells[0]?.pod ?? '')
  const shell = shells.find(({ pod }) => pod === chosen)
  const run = async () => shell && openShell(service.object, shell)
  return (
    <Dialog title={`Open a terminal in ${name}`} action={{ label: 'Open terminal', run }}>
      <SelectField
        label="Pod"
        value={chosen}
        onChange={choose}
        options={shells.map(({ pod, node, ready }) => [pod, `${pod} on ${node}${ready ? '' : ' (not ready)'}`])}
      />
    </Dialog>
  )
}

function TerminalButton({ service, name }: Props) {
  const { object, health } = service
  const [pending, setPending] = useState(false)
  const open = async () => {
    const { spec } = await getObject<Workload>(object)
    const labelSelector = selectorText(spec?.selector ?? {})
    const shells = shellsOf(object, await listObjects<Pod>('pods', { namespace: object.namespace, labelSelector }))
    const [first] = shells
    if (!first) toast(`A terminal needs a running container, and ${name} has none now. Its logs may say why.`, 'error')
    else if (shells.length === 1) openShell(object, first)
    else openDialog(<PodChoice service={service} name={name} shells={shells} />)
  }
  const press = () => {
    setPending(true)
    open()
      .catch((cause) => toast(toApiError(cause).message, 'error'))
      .finally(() => setPending(false))
  }
  return (
    <Button
      variant="quiet"
      icon={SquareTerminal}
      label={`Terminal in ${name}`}
      needs={{ verb: 'create', resource: 'pods', subresource: 'exec', namespace: object.namespace }}
      disabled={health === 'HEALTH_INACTIVE'}
      pending={pending}
      onPress={press}
    >
      Terminal
    </Button>
  )
}

function operate(
  { project, services }: view.ProjectWorkload,
  action: 'ACTION_START' | 'ACTION_RESTART',
  title: string,
) {
  // Without services, the action would apply to the whole project.
  if (!project || services.length === 0) return
  perform({ kind: 'KIND_COMPOSE', namespace: project.namespace, name: project.name, action, services }, { title })
}

/** Asks to restart a service: as `muster compose restart SERVICE` does, or with a rollout outside Compose projects. */
export function askToRestart(object: Ref, service: view.ProjectWorkload | undefined) {
  if (!service?.project) return openDialog(<RestartDialog object={object} />)
  const { name } = object
  const run = async () => operate(service, 'ACTION_RESTART', name)
  openDialog(
    <Dialog title={`Restart ${name}?`} action={{ label: 'Restart', run }}>
      <p>
        {service.health === 'HEALTH_INACTIVE'
          ? `${name} is not running. It runs again from the start, and repeats any work that it has finished.`
          : `${name} restarts, and may be unavailable meanwhile. The volumes keep their data, and files outside volumes may be lost.`}
      </p>
      {service.services.length > 1 && (
        <p>These services share its pod, and restart together: {service.services.join(', ')}.</p>
      )}
      <p className="muted">
        The other services keep running, unless they depend on {name} with <code>restart: true</code>.
      </p>
    </Dialog>,
  )
}

function RestartButton({ service, name }: Props) {
  const { object, project, stopped } = service
  const needs = { verb: 'patch', resource: project ? 'deployments.apps' : object.resource, namespace: object.namespace }
  if (project && stopped) {
    const start = () => operate(service, 'ACTION_START', name)
    return (
      <Button variant="quiet" icon={Play} label={`Start ${name}`} needs={needs} onPress={start}>
        Start
      </Button>
    )
  }
  // A Compose service with `restart: "no"` is a Job, which Compose can run again.
  if (object.kind === 'CronJob' || (object.kind === 'Job' && !project)) return null
  return (
    <Button
      variant="quiet"
      icon={RotateCw}
      label={`Restart ${name}`}
      needs={needs}
      onPress={() => askToRestart(object, service)}
    >
      Restart
    </Button>
  )
}

export function ServiceActions({ service, name }: Props) {
  const { namespace, kind, name: workload } = service.object
  return (
    <div className="row service-actions">
      <Button
        variant="quiet"
        icon={ScrollText}
        label={`Logs of ${name}`}
        needs={{ verb: 'get', resource: 'pods', subresource: 'log', namespace }}
        onPress={() => dock({ type: 'logs', source: { namespace, kind, workload } })}
      >
        Logs
      </Button>
      {kind !== 'CronJob' && <TerminalButton service={service} name={name} />}
      <RestartButton service={service} name={name} />
    </div>
  )
}
