import { useEffect } from 'react'
import { useStore } from '../lib/store'
import { toast } from '../ui/Toasts'
import { dockState, requestedItem } from './dockState'

export function Dock() {
  const { tabs, Panel } = useStore(dockState)
  const item = useStore(requestedItem)
  useEffect(() => {
    if (!item) return
    requestedItem.set(undefined)
    import('./DockPanel')
      .then(({ openTab }) => openTab(item))
      .catch(() => toast('The dock could not be loaded, because the server is not responding.', 'error'))
  }, [item])
  // The next user of this browser must not inherit the tabs.
  useEffect(() => () => dockState.set({ tabs: [] }), [])
  return Panel && tabs.length > 0 ? <Panel /> : null
}
