import {
  Archive,
  ArrowRight,
  BellRing,
  CircleArrowUp,
  History,
  KeyRound,
  type LucideIcon,
  Pencil,
  Play,
  RefreshCw,
  RotateCw,
  ScrollText,
  ShieldCheck,
  Square,
  Trash2,
  Undo2,
} from 'lucide-react'
import { query } from '../api/http'
import type { view } from '../api/messages'
import {
  configurableResources,
  configureLink,
  editLink,
  listLink,
  logsLink,
  objectLink,
  updateLink,
} from '../lib/links'

/** How an action appears. An action without a link opens a dialog, or starts a workflow. */
export interface Appearance {
  label: string
  icon: LucideIcon
  href?: string
  /** Set if the action changes nothing. */
  passive?: boolean
}

const noTarget: view.Reference = { resource: '', kind: '', namespace: '', name: '' }

export const targetOf = (action: view.Action) => action.target ?? noTarget

/** Returns an action that the dashboard offers itself. */
export const newAction = (kind: view.ActionKind, target?: view.Reference): view.Action => ({
  kind,
  target,
  part: '',
  revision: 0,
  command: '',
})

function opening(target: view.Reference): Appearance {
  const { resource, kind, namespace, name } = target
  const open = { icon: ArrowRight, passive: true }
  if (name) return { ...open, label: `Open ${kind}`, href: objectLink(target) }
  return {
    ...open,
    label: `List ${kind}${kind.endsWith('s') ? 'es' : 's'}`,
    href: listLink(resource) + query({ ns: namespace }),
  }
}

function editing(target: view.Reference): Appearance {
  const icon = Pencil
  if (target.resource === 'compose') return { icon, label: 'Update', href: updateLink(target) }
  if (target.resource === 'git') return { icon, label: 'Edit source', href: updateLink(target) }
  const href = configurableResources.includes(target.resource) ? configureLink(target) : editLink(target)
  return { icon, label: `Edit ${target.kind}`, href }
}

const logsOf = (target: view.Reference) =>
  target.resource === 'compose' ? objectLink(target) + query({ tab: 'logs' }) : logsLink(target)

/** Returns undefined for an action that has only a command, also for one of a newer server. */
export function appearanceOf(action: view.Action): Appearance | undefined {
  const target = targetOf(action)
  const service = action.part && ` ${action.part}`
  const restore = { icon: History, href: objectLink(target) }
  const all: Partial<Record<view.ActionKind, Appearance>> = {
    ACTION_KIND_OPEN: opening(target),
    ACTION_KIND_EXPLAIN: opening(target),
    ACTION_KIND_LOGS: { label: 'View logs', icon: ScrollText, href: logsOf(target), passive: true },
    ACTION_KIND_EDIT: editing(target),
    ACTION_KIND_ROLL_BACK: { label: 'Roll back', icon: History },
    ACTION_KIND_START: { label: `Start${service}`, icon: Play },
    ACTION_KIND_STOP: { label: `Stop${service}`, icon: Square },
    ACTION_KIND_RESTART: { label: `Restart${service}`, icon: RotateCw },
    ACTION_KIND_SYNC: { label: 'Sync', icon: RefreshCw },
    ACTION_KIND_FORCE_SYNC: { label: 'Force sync', icon: RefreshCw },
    ACTION_KIND_RESUME: { label: 'Resume', icon: Play },
    ACTION_KIND_RETRY: { label: 'Retry the rollout', icon: RotateCw },
    ACTION_KIND_ABORT: { label: 'Abort the rollout', icon: Undo2 },
    ACTION_KIND_RUN: { label: 'Run now', icon: Play },
    ACTION_KIND_DELETE: { label: `Delete ${target.kind}`, icon: Trash2 },
    ACTION_KIND_UNCORDON: { label: `Uncordon ${target.name}`, icon: Play },
    ACTION_KIND_RESTORE: { ...restore, label: 'Restore the volume' },
    ACTION_KIND_LIST_RESTORE_POINTS: { ...restore, label: 'Show the restore points' },
    // A PersistentVolume without a PVC has no page on which to promote it.
    ACTION_KIND_PROMOTE: target.namespace
      ? { label: 'Review the promotion', icon: CircleArrowUp, href: objectLink(target) }
      : undefined,
    ACTION_KIND_RETAIN: { label: 'Keep the data', icon: ShieldCheck },
    ACTION_KIND_ADD_REGISTRY_LOGIN: { label: 'Add a registry login', icon: KeyRound },
    ACTION_KIND_SET_UP_BACKUPS: { label: 'Change the destination', icon: Archive, href: '/backups?setup=yes' },
    ACTION_KIND_OPEN_BACKUPS: { label: 'Open Backups', icon: ArrowRight, href: '/backups', passive: true },
    ACTION_KIND_SAVE_RECOVERY_KEY: { label: 'Save the recovery key', icon: KeyRound, href: '/backups' },
    ACTION_KIND_TEST_RECEIVER: { label: 'Send a test', icon: BellRing },
  }
  return Object.hasOwn(all, action.kind) ? all[action.kind] : undefined
}

/**
 * Sorts actions into buttons and commands. The buttons that change something come first. It omits a link that repeats
 * another link, or leads to the current page, and all but the first link to logs.
 */
export function arrange(actions: view.Action[], currentPage = '') {
  const seen = new Set([currentPage])
  const buttons: (Appearance & { action: view.Action })[] = []
  const commands: string[] = []
  for (const action of actions) {
    const appearance = appearanceOf(action)
    const key =
      action.kind === 'ACTION_KIND_LOGS' ? action.kind : (appearance?.href ?? appearance?.label ?? action.command)
    if (!key || seen.has(key)) continue
    seen.add(key)
    if (appearance) buttons.push({ ...appearance, action })
    else commands.push(action.command)
  }
  return { buttons: buttons.toSorted((a, b) => Number(!!a.passive) - Number(!!b.passive)), commands }
}
