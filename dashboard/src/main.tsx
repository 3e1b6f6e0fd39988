import './ui/theme.css'
import { createRoot } from 'react-dom/client'
import type { view } from './api/messages'
import { Performer } from './objects/ActionButton'
import { App } from './shell/App'
import { toast } from './ui/Toasts'
import { followTheme } from './ui/theme'

followTheme()

// After an upgrade, the server no longer has this version's scripts.
addEventListener('vite:preloadError', async () => {
  const recently = Date.now() - Number(sessionStorage.getItem('muster.reloaded')) < 30_000
  if (recently || !(await fetch('/').catch(() => undefined))?.ok) return
  sessionStorage.setItem('muster.reloaded', String(Date.now()))
  location.reload()
})

const perform = (action: view.Action, onDone: () => void) =>
  import('./objects/performAction').then(
    ({ performAction }) => performAction(action, onDone),
    () => toast('The dialog could not be loaded. Reload the page.', 'error'),
  )

createRoot(document.getElementById('root') as HTMLElement).render(
  <Performer value={perform}>
    <App />
  </Performer>,
)
