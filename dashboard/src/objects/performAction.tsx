// The dialogs of actions. This module is loaded when the user first presses such a button.
import { rpc } from '../api/http'
import type { view } from '../api/messages'
import { patchObject, type Ref, useObject } from '../api/objects'
import { useProject } from '../api/views'
import { RunDialog } from '../screens/applications/Actions'
import { RestartDialog } from '../screens/applications/RestartDialog'
import RollbackDialog from '../screens/applications/Rollback'
import { useRevisions } from '../screens/applications/related'
import { requestPatch } from '../screens/applications/rollout'
import type { Workload } from '../screens/applications/workload'
import { setCordoned } from '../screens/nodes/evictions'
import { ask } from '../screens/projects/actions/ProjectActions'
import { perform, type Target } from '../screens/projects/actions/perform'
import { RollBackDialog } from '../screens/projects/actions/RollBackDialog'
import { RegistryLoginDialog } from '../screens/registries/RegistryLoginDialog'
import { Dialog, openDialog } from '../ui/Dialog'
import { toast } from '../ui/Toasts'
import { targetOf } from './actions'
import { DeleteDialog } from './ObjectMenu'

const projectKinds: Record<string, Target['kind'] | undefined> = {
  compose: 'KIND_COMPOSE',
  git: 'KIND_GIT',
  manifests: 'KIND_MANIFESTS',
}

function RollBackTo({ action, target, onDone }: { action: view.Action; target: Target; onDone(): void }) {
  const { record, git } = useProject(targetOf(action)).data ?? {}
  const revision = record?.revisions.find(({ number }) => number === action.revision) ?? { number: action.revision }
  // The inventory of a Git source's target has a generated name.
  const title = (target.kind === 'KIND_MANIFESTS' && git?.source?.name) || target.name
  return <RollBackDialog target={target} title={title} revision={revision} onDone={onDone} />
}

function onProject(action: view.Action, target: Target, onDone: () => void) {
  const services = action.part ? [action.part] : []
  const title = action.part || target.name
  switch (action.kind) {
    case 'ACTION_KIND_ROLL_BACK':
      return openDialog(<RollBackTo action={action} target={target} onDone={onDone} />)
    case 'ACTION_KIND_START':
      return perform({ ...target, action: 'ACTION_START', services }, { title })
    case 'ACTION_KIND_STOP':
      return ask(target, 'stop', action.part)
    case 'ACTION_KIND_RESTART':
      return ask(target, 'restart', action.part)
    case 'ACTION_KIND_SYNC':
      return perform({ ...target, action: 'ACTION_SYNC' })
    case 'ACTION_KIND_FORCE_SYNC':
      return ask(target, 'force')
    case 'ACTION_KIND_RESUME':
      return perform({ ...target, action: 'ACTION_RESUME' })
  }
}

const rolloutRequests = {
  abort: ['Abort', 'The stable revision takes over again. The spec keeps the new template.'],
  retry: ['Retry', 'The rollout starts again from its first step, with the same template.'],
} as const

function RolloutDialog({ object, request }: { object: Ref; request: keyof typeof rolloutRequests }) {
  const [revision] = useRevisions(useObject<Workload>(object).data ?? {}).data ?? []
  const [label, effect] = rolloutRequests[request]
  const run = async () =>
    revision?.rollout && patchObject(object, requestPatch(request, revision.name, revision.rollout))
  return (
    <Dialog
      title={`${label} the rollout of ${object.name}?`}
      action={{ label, run, danger: request === 'abort', disabled: !revision?.rollout }}
    >
      <p>{effect}</p>
    </Dialog>
  )
}

interface ConfirmProps {
  title: string
  label: string
  children: string
  run(): Promise<unknown>
  /** The message after a success. */
  done: string
}

const Confirm = ({ title, label, children, run, done }: ConfirmProps) => (
  <Dialog title={title} action={{ label, run: () => run().then(() => toast(done)) }}>
    <p>{children}</p>
  </Dialog>
)

function dialogOf(action: view.Action, onDone: () => void) {
  const { resource, namespace, name } = targetOf(action)
  const object = { resource, namespace, name }
  const { part } = action
  switch (action.kind) {
    case 'ACTION_KIND_ROLL_BACK':
      return <RollbackDialog object={object} revision={action.revision} />
    case 'ACTION_KIND_RESTART':
      return <RestartDialog object={object} />
    case 'ACTION_KIND_RUN':
      return <RunDialog object={object} />
    case 'ACTION_KIND_RETRY':
      return <RolloutDialog object={object} request="retry" />
    case 'ACTION_KIND_ABORT':
      return <RolloutDialog object={object} request="abort" />
    case 'ACTION_KIND_DELETE':
      return <DeleteDialog object={object} stays />
    case 'ACTION_KIND_ADD_REGISTRY_LOGIN':
      return <RegistryLoginDialog namespace={namespace} registry={part} onSaved={onDone} />
    case 'ACTION_KIND_START': {
      const run = () => patchObject(object, { spec: { replicas: 1 } })
      return (
        <Confirm title={`Start ${name}?`} label="Start" run={run} done={`Starting ${name}.`}>
          This scales the workload to 1 replica.
        </Confirm>
      )
    }
    case 'ACTION_KIND_UNCORDON': {
      const run = () => setCordoned(name, false)
      return (
        <Confirm title={`Uncordon ${name}?`} label="Uncordon" run={run} done={`Uncordoned ${name}.`}>
          The node accepts new pods again. Check first that its maintenance has ended.
        </Confirm>
      )
    }
    case 'ACTION_KIND_RETAIN': {
      const run = () => patchObject(object, { spec: { persistentVolumeReclaimPolicy: 'Retain' } })
      return (
        <Confirm title={`Keep the data of ${name}?`} label="Keep the data" run={run} done="The data is kept.">
          This sets the volume’s reclaim policy to Retain, so that its data outlasts its PersistentVolumeClaim.
        </Confirm>
      )
    }
    case 'ACTION_KIND_TEST_RECEIVER': {
      const run = () => rpc('muster.alerts.v1.AlertService/TestReceiver', { name: part })
      return (
        <Confirm title={`Test ${part}?`} label="Send a test" run={run} done={`${part} has accepted a test message.`}>
          This sends one test message to the receiver.
        </Confirm>
      )
    }
  }
}

/** Opens the dialog of an action, or starts its workflow. */
export function performAction(action: view.Action, onDone: () => void) {
  const { resource, namespace, name } = targetOf(action)
  const kind = projectKinds[resource]
  if (kind) onProject(action, { kind, namespace, name }, onDone)
  else openDialog(dialogOf(action, onDone))
}
