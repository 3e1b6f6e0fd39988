import { Pause, Pencil, Play, RefreshCw, Rocket, RotateCw, Square, Trash2 } from 'lucide-react'
import { useEffect, useState } from 'react'
import { updateLink } from '../../../lib/links'
import { Button, ButtonLink } from '../../../ui/Button'
import { Dialog, openDialog } from '../../../ui/Dialog'
import { Checkbox } from '../../../ui/Field'
import { Menu, MenuItem, type MenuItemProps, objectActions } from '../../../ui/Menu'
import type { Project } from '../project'
import { DeleteDialog } from './DeleteDialog'
import { perform, type Target } from './perform'

const keptData = 'The volumes keep their data, and files outside volumes are lost.'

const questions = {
  stop: {
    label: 'Stop',
    request: { action: 'ACTION_STOP' },
    text: (service: string) =>
      `${service ? `${service} stops until you start it` : 'All services stop until you start them'} again. ${keptData}`,
  },
  restart: {
    label: 'Restart',
    request: { action: 'ACTION_RESTART' },
    text: (service: string) =>
      `${service ? `${service} restarts` : 'All services restart'}, and may be unavailable meanwhile. ${keptData}`,
  },
  force: {
    label: 'Force sync',
    request: { action: 'ACTION_SYNC', force: true },
    text: () =>
      'The newest commit is applied again, even if it is unchanged or was rolled back. This overwrites manual changes to its objects.',
  },
} as const

/** Asks before an action on a project, or on one of its services. */
export function ask(target: Target, question: keyof typeof questions, service = '') {
  const { label, request, text } = questions[question]
  const title = service || target.name
  const run = async () => perform({ ...target, ...request, services: service ? [service] : [] }, { title })
  openDialog(
    <Dialog title={`${label} ${title}?`} action={{ label, run, danger: question !== 'restart' }}>
      <p>{text(service)}</p>
      {question === 'stop' && target.kind === 'KIND_GIT' && (
        <p>The source is suspended first, so that a new commit does not start the services.</p>
      )}
    </Dialog>,
  )
}

function StartSuspendedDialog({ target }: { target: Target }) {
  const [resume, setResume] = useState(true)
  const run = async () => perform({ ...target, action: 'ACTION_START', resume })
  return (
    <Dialog title={`Start ${target.name}?`} action={{ label: 'Start', run }}>
      <p>The stopped services start again.</p>
      <Checkbox checked={resume} onChange={setResume}>
        Also resume the source, which deploys its newest commit
      </Checkbox>
    </Dialog>
  )
}

/** A secondary action is in the menu. */
type Item = MenuItemProps & { secondary?: boolean }

function serviceItems(target: Target, { services, git }: Project): Item[] {
  const needs = { verb: 'patch', resource: 'deployments.apps', namespace: target.namespace }
  const lasting = services.filter((service) => !service.oneOff)
  const stoppable = git?.targets.every(({ kind }) => kind === 'Compose') ?? true
  const hasStopped = lasting.some((service) => service.stopped)
  // A completed Job is inactive but never stopped. A project that is only asleep can still be stopped.
  const running = lasting.some((service) => !hasStopped || service.health !== 'HEALTH_INACTIVE')
  const start = () =>
    target.kind === 'KIND_GIT' && git?.state === 'Suspended'
      ? openDialog(<StartSuspendedDialog target={target} />)
      : perform({ ...target, action: 'ACTION_START' })
  const items: Item[] = []
  if (stoppable && hasStopped) items.push({ children: 'Start', icon: Play, needs, onAction: start })
  if (stoppable && running) items.push({ children: 'Stop', icon: Square, needs, onAction: () => ask(target, 'stop') })
  if (running) items.push({ children: 'Restart', icon: RotateCw, needs, onAction: () => ask(target, 'restart') })
  return items
}

function sourceItems(source: Target, suspended: boolean): Item[] {
  const needs = { verb: 'update', resource: 'configmaps', namespace: source.namespace }
  if (suspended)
    return [{ children: 'Resume', icon: Play, needs, onAction: () => perform({ ...source, action: 'ACTION_RESUME' }) }]
  const suspend = () => perform({ ...source, action: 'ACTION_SUSPEND' })
  return [
    { children: 'Sync', icon: RefreshCw, needs, onAction: () => perform({ ...source, action: 'ACTION_SYNC' }) },
    { children: 'Force sync', icon: RefreshCw, needs, secondary: true, onAction: () => ask(source, 'force') },
    { children: 'Suspend', icon: Pause, needs, secondary: true, onAction: suspend },
  ]
}

/** A Git source has a RoleBinding, which the role edit can neither read nor delete. */
const roleBindings = 'rolebindings.rbac.authorization.k8s.io'

const updateItem = ({ kind, namespace, name }: Target): Item => ({
  children: kind === 'KIND_GIT' ? 'Edit source' : 'Update',
  icon: Pencil,
  href: updateLink({ resource: kind === 'KIND_GIT' ? 'git' : 'compose', namespace, name }),
  needs: { verb: 'get', resource: kind === 'KIND_GIT' ? roleBindings : 'secrets', namespace },
})

const deleteItem = (target: Target): Item => ({
  children: 'Delete',
  icon: Trash2,
  danger: true,
  secondary: true,
  needs: {
    verb: 'delete',
    resource: target.kind === 'KIND_GIT' ? roleBindings : 'deployments.apps',
    namespace: target.namespace,
  },
  onAction: () => openDialog(<DeleteDialog target={target} />),
})

function itemsOf(project: Project): Item[] {
  const { kind, namespace, name, git, exists } = project
  if (kind !== 'compose' && !(kind === 'git' && exists)) return []
  const target: Target = { kind: kind === 'git' ? 'KIND_GIT' : 'KIND_COMPOSE', namespace, name }
  const items = serviceItems(target, project)
  if (git?.source) {
    const source: Target = { kind: 'KIND_GIT', namespace: git.source.namespace, name: git.source.name }
    items.push(...sourceItems(source, git.state === 'Suspended'), updateItem(source))
  } else {
    items.push(exists ? updateItem(target) : { ...updateItem(target), children: 'Deploy again', icon: Rocket })
  }
  return [...items, deleteItem(target)]
}

const ItemButton = ({ href, onAction, icon, needs, children }: Item) =>
  href ? (
    <ButtonLink href={href} icon={icon} needs={needs}>
      {children}
    </ButtonLink>
  ) : (
    <Button onPress={onAction} icon={icon} needs={needs}>
      {children}
    </Button>
  )

/** The buttons that act on a whole project. The palette offers the same actions. */
export function ProjectActions({ project }: { project: Project }) {
  const items = itemsOf(project)
  useEffect(() => {
    objectActions.set(items)
    return () => objectActions.set([])
  })
  if (items.length === 0) return null
  return (
    <>
      {items.map((item) => !item.secondary && <ItemButton key={item.children} {...item} />)}
      <Menu>{items.map(({ secondary, ...item }) => secondary && <MenuItem key={item.children} {...item} />)}</Menu>
    </>
  )
}
