import type { Terminal as Xterm } from '@xterm/xterm'
import type { Pod } from 'kubernetes-types/core/v1'
import { Bug, RotateCw } from 'lucide-react'
import { useEffect, useRef, useState } from 'react'
import { toApiError } from '../../api/errors'
import { apiPath, type Ref, useObject } from '../../api/objects'
import { allowed, describeDenial } from '../../api/permissions'
import { persistentStore, useStore } from '../../lib/store'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Checkbox, Select } from '../../ui/Field'
import { DebugDialog } from './DebugDialog'
import { type Ending, runShell, type Screen } from './exec'
import { acceptsShell, containersOf, debugPermission, defaultContainer, execPermission, stateOf } from './status'
import { openTerminal } from './xterm'
import './pods.css'

export interface TerminalTarget {
  namespace: string
  pod: string
  /** The default is the pod's default container. */
  container?: string
}

const screenReader = persistentStore('muster.terminal.screenReader', false)

/** Output beyond this many unprocessed bytes is dropped, because the protocol cannot slow down the sender. */
const maxBacklog = 8 << 20

/** Connects a terminal to a new shell. */
async function attach(xterm: Xterm, ref: Ref, container: string, onOpen: () => void, signal: AbortSignal) {
  if (!(await allowed(execPermission(ref)))) return { message: describeDenial(execPermission(ref)) }
  let backlog = 0
  let skipping = false
  const screen: Screen = {
    opened(input, resize) {
      const listeners = [xterm.onData(input), xterm.onResize(({ cols, rows }) => resize(cols, rows))]
      for (const listener of listeners) signal.addEventListener('abort', () => listener.dispose())
      // The previous output stays, but not the modes of a full-screen program.
      if (xterm.buffer.active.type === 'alternate') xterm.reset()
      else if (xterm.buffer.active.cursorX > 0) xterm.write('\x1b[!p\r\n')
      resize(xterm.cols, xterm.rows)
      xterm.focus()
      onOpen()
    },
    write(output) {
      if (backlog > maxBacklog && !skipping)
        xterm.write('\r\n[Some output was skipped, because it arrived too fast.]\r\n')
      skipping = backlog > maxBacklog
      if (skipping) return
      backlog += output.length
      xterm.write(output, () => {
        backlog -= output.length
      })
    },
  }
  return runShell(await apiPath(ref), container, screen, signal)
}

/** A shell in a container. A shell that has ended restarts only on request, so that no input reaches the wrong one. */
export function Terminal({ namespace, pod: name, container: initial }: TerminalTarget) {
  const ref = { resource: 'pods', namespace, name }
  const { data: pod, error } = useObject<Pod>(ref)
  const [choice, setChoice] = useState(initial)
  const container = choice ?? (pod && defaultContainer(pod))
  const containers = pod ? containersOf(pod) : []
  const current = containers.find(({ spec }) => spec.name === container)
  const running = !!current && acceptsShell(current)

  const parent = useRef<HTMLDivElement>(null)
  const [xterm, setXterm] = useState<Xterm>()
  useEffect(() => {
    const controller = new AbortController()
    if (parent.current) openTerminal(parent.current, controller.signal).then(setXterm)
    return () => controller.abort()
  }, [])
  const accessible = useStore(screenReader)
  useEffect(() => {
    if (xterm) xterm.options.screenReaderMode = accessible
  }, [xterm, accessible])

  const [state, setState] = useState<'connecting' | 'open' | Ending>('connecting')
  const ending = typeof state === 'object' ? state : undefined
  const active = state === 'open' || (state === 'connecting' && running)
  useEffect(() => {
    if (!xterm || !container || !active) return
    const controller = new AbortController()
    const { signal } = controller
    attach(xterm, { resource: 'pods', namespace, name }, container, () => setState('open'), signal)
      .catch((cause) => ({ message: toApiError(cause).message }))
      .then((result) => signal.aborted || setState(result))
    return () => controller.abort()
  }, [xterm, namespace, name, container, active])
  const connect = (to: string | undefined) => {
    setChoice(to)
    setState('connecting')
  }

  const describe = () => {
    if (state === 'open') return 'Connected. Shift+Tab leaves the terminal.'
    if (pod === null) return 'The pod no longer exists.'
    if (ending) return ending.message
    if (!current || running) return error?.message ?? 'Connecting…'
    const { word, detail } = stateOf(current)
    return `The shell starts when the container runs. ${detail || `Its state is ${word}.`}`
  }
  const stuck = current && current.role !== 'Debug' && (ending?.noShell || (!running && state !== 'open'))
  return (
    <div className="pod-terminal">
      <div className="card-header">
        {containers.length > 1 && (
          <Select
            label="Container"
            value={container ?? ''}
            onChange={connect}
            options={containers.map(({ spec }) => [spec.name, spec.name])}
          />
        )}
        <span role="status" className={state === 'open' ? 'muted small' : ''}>
          {describe()}
        </span>
        {stuck && pod?.status?.phase === 'Running' && (
          <Button
            icon={Bug}
            needs={debugPermission(ref)}
            onPress={() => openDialog(<DebugDialog pod={pod} target={current} onCreated={connect} />)}
          >
            Add a debug container
          </Button>
        )}
        {ending && !ending.noShell && pod && (
          <Button icon={RotateCw} onPress={() => connect(choice)}>
            Reconnect
          </Button>
        )}
        <span className="grow" />
        <Checkbox checked={accessible} onChange={screenReader.set}>
          <span className="muted small">Screen reader mode</span>
        </Checkbox>
      </div>
      <div ref={parent} className="pod-terminal-screen" />
    </div>
  )
}
