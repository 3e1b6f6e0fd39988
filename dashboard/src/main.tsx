import './ui/theme.css'
import { createRoot } from 'react-dom/client'
import { App } from './shell/App'
import { followTheme } from './ui/theme'

followTheme()

// After an upgrade, the server no longer has this version's scripts.
addEventListener('vite:preloadError', async () => {
  const recently = Date.now() - Number(sessionStorage.getItem('muster.reloaded')) < 30_000
  if (recently || !(await fetch('/').catch(() => undefined))?.ok) return
  sessionStorage.setItem('muster.reloaded', String(Date.now()))
  location.reload()
})

createRoot(document.getElementById('root') as HTMLElement).render(<App />)
