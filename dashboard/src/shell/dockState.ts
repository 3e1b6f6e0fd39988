import type { ComponentType, ReactNode } from 'react'
import { Store } from '../lib/store'
import type { LogFilters, LogSource } from '../screens/logs/source'
import type { TerminalTarget } from '../screens/pods/Terminal'

export type DockItem =
  { type: 'logs'; source: LogSource; filters?: LogFilters } | ({ type: 'terminal' } & TerminalTarget)

interface DockTab {
  id: string
  item: DockItem
  content: ReactNode
}

/** The code of the dock is loaded with its first tab. */
export const dockState = new Store<{ tabs: DockTab[]; selected?: string; minimized?: boolean; Panel?: ComponentType }>({
  tabs: [],
})

/** The item that Dock has yet to open. */
export const requestedItem = new Store<DockItem | undefined>(undefined)

/** Opens logs or a terminal in the dock, where they stay during navigation. */
export const dock = (item: DockItem) => requestedItem.set(item)
