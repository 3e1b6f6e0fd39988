import {
  AppWindow,
  Bell,
  Box,
  ChartLine,
  DatabaseBackup,
  HardDrive,
  History,
  KeyRound,
  LayoutDashboard,
  Library,
  Network,
  ScrollText,
  Server,
  Users,
} from 'lucide-react'
import { account } from '../api/account'
import { useAllowed } from '../api/permissions'
import { useDeniedEverywhere } from '../api/scopes'
import { useStore } from '../lib/store'

/** The pages of the sidebar. Those that are namespaced follow the selected namespace. */
export const pages = [
  { href: '/', title: 'Overview', icon: LayoutDashboard, namespaced: true },
  { href: '/applications', title: 'Applications', icon: AppWindow, namespaced: true },
  { href: '/pods', title: 'Pods', icon: Box, namespaced: true },
  { href: '/volumes', title: 'Volumes', icon: HardDrive, namespaced: true },
  { href: '/logs', title: 'Logs', icon: ScrollText, namespaced: true },
  { href: '/metrics', title: 'Metrics', icon: ChartLine, namespaced: true },
  { href: '/alerts', title: 'Alerts', icon: Bell, namespaced: true },
  { href: '/changes', title: 'Changes', icon: History, namespaced: true },
  { href: '/registries', title: 'Registry logins', icon: KeyRound, namespaced: true },
  { href: '/resources', title: 'Resources', icon: Library, namespaced: true },
  { href: '/nodes', title: 'Nodes', icon: Server, namespaced: false },
  { href: '/backups', title: 'Backups', icon: DatabaseBackup, namespaced: false },
  { href: '/users', title: 'Users', icon: Users, namespaced: false },
  { href: '/cluster', title: 'Control plane', icon: Network, namespaced: false },
]

/** The pages to offer, without those that would only deny access. */
export function usePages(namespace: string) {
  const denied: Record<string, boolean> = {
    '/backups': useAllowed({ verb: 'get', resource: 'controlplane.muster.io' }) === false,
    '/registries': useDeniedEverywhere({ verb: 'list', resource: 'secrets', namespace }),
    '/users': !useStore(account)?.managesUsers,
  }
  return pages.filter(({ href }) => !denied[href])
}

/** The page of the sidebar that a path belongs to. */
export function pageOf(path: string) {
  const section = path.startsWith('/projects/') ? '/applications' : `/${path.split('/')[1]}`
  return pages.find(({ href }) => href === section)
}
