import { CircleAlert, CloudOff, Menu, Search } from 'lucide-react'
import { Component, type ReactNode, Suspense, useEffect, useLayoutEffect, useRef, useState } from 'react'
import { Dialog, Modal, ModalOverlay } from 'react-aria-components'
import { useLocation } from 'wouter'
import { useFollowAccount } from '../api/account'
import { disconnectedSince } from '../api/streams'
import { useStore } from '../lib/store'
import { Button } from '../ui/Button'
import { Dialog as ActionDialog, closeDialog, openDialog, useDialog } from '../ui/Dialog'
import { Empty, Loading } from '../ui/States'
import { AccountBanner } from './AccountBanner'
import { Dock } from './Dock'
import { useHomeNamespace } from './NamespacePicker'
import { Palette } from './Palette'
import { Brand, Sidebar } from './Sidebar'
import './shell.css'

const openPalette = () => openDialog(<Palette />)

function onKeyDown(event: KeyboardEvent) {
  const typing = event.target instanceof Element && event.target.closest('input, textarea, select, [contenteditable]')
  // The palette would replace an open dialog, with its input or its join token.
  if (event.defaultPrevented || document.querySelector('.modal:not(.palette)')) return
  if (event.key === 'k' && (event.metaKey || event.ctrlKey)) {
    event.preventDefault()
    openPalette()
  } else if (event.key === '/' && !typing) {
    event.preventDefault()
    const filter = document.querySelector<HTMLElement>('main input[type=search]')
    if (filter) filter.focus()
    else openPalette()
  }
}

interface BoundaryProps {
  children: ReactNode
  fallback(error: Error): ReactNode
}

/** Keeps the rest working if a part throws, for example on an object of an unexpected shape or a missing script. */
class Boundary extends Component<BoundaryProps, { error?: Error }> {
  override state: { error?: Error } = {}

  static getDerivedStateFromError = (error: Error) => ({ error })

  override render() {
    return this.state.error ? this.props.fallback(this.state.error) : this.props.children
  }
}

const broken = (part: string, error: Error) => (
  <Empty
    icon={CircleAlert}
    title={`This ${part} could not be displayed`}
    action={<Button onPress={() => location.reload()}>Reload</Button>}
  >
    {error.message}
  </Empty>
)

function DialogHost() {
  const dialog = useDialog()
  return (
    dialog && (
      <Boundary fallback={(error) => <ActionDialog title="Error">{broken('dialog', error)}</ActionDialog>}>
        <Suspense>{dialog}</Suspense>
      </Boundary>
    )
  )
}

function ConnectionBanner() {
  const since = useStore(disconnectedSince)
  return (
    <div role="alert">
      {since && (
        <div className="connection-banner">
          <CloudOff />
          <span>
            <strong>The server is not responding.</strong> You see the cluster as it was at{' '}
            {new Date(since).toLocaleTimeString()}. Reconnecting…
          </span>
        </div>
      )}
    </div>
  )
}

export function Shell({ children }: { children: ReactNode }) {
  const [path] = useLocation()
  const [drawerOpen, setDrawerOpen] = useState(false)
  const main = useRef<HTMLElement>(null)
  useFollowAccount()
  useHomeNamespace()
  // Layout effects run before the page is visible, so a shortcut is neither missed nor undone by a late closeDialog.
  useLayoutEffect(() => {
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])
  // biome-ignore lint/correctness/useExhaustiveDependencies: this runs after each navigation.
  useLayoutEffect(() => closeDialog(), [path])
  // biome-ignore lint/correctness/useExhaustiveDependencies: this runs after each navigation.
  useEffect(() => {
    setDrawerOpen(false)
    main.current?.scrollTo({ top: 0 })
    if (!main.current?.contains(document.activeElement)) main.current?.focus()
  }, [path])

  return (
    <div className="shell">
      <button type="button" className="skip-link" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <Sidebar onSearch={openPalette} />
      <header className="phone-bar">
        <Button variant="quiet" icon={Menu} label="Open the navigation" onPress={() => setDrawerOpen(true)} />
        <Brand />
        <Button variant="quiet" icon={Search} label="Search" onPress={openPalette} />
      </header>
      <ModalOverlay className="backdrop drawer" isOpen={drawerOpen} onOpenChange={setDrawerOpen} isDismissable>
        <Modal>
          <Dialog aria-label="Navigation">
            <Sidebar onSearch={openPalette} />
          </Dialog>
        </Modal>
      </ModalOverlay>
      <div className="workspace">
        <ConnectionBanner />
        <AccountBanner />
        <main ref={main} tabIndex={-1}>
          <Boundary key={path} fallback={(error) => broken('page', error)}>
            <Suspense fallback={<Loading />}>{children}</Suspense>
          </Boundary>
        </main>
        <Boundary fallback={(error) => broken('dock', error)}>
          <Dock />
        </Boundary>
      </div>
      <DialogHost />
    </div>
  )
}
