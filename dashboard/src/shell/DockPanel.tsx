import { ChevronDown, ChevronUp, ScrollText, SquareTerminal, X } from 'lucide-react'
import type { KeyboardEvent, PointerEvent } from 'react'
import { persistentStore, useStore } from '../lib/store'
import { Button } from '../ui/Button'
import { toast } from '../ui/Toasts'
import { type DockItem, dockState } from './dockState'
import './dock.css'

const maxTabs = 10
const [minHeight, maxHeight] = [20, 80]

/** In percent of the window's height. */
const dockHeight = persistentStore('muster.dock.height', innerWidth > 760 ? 38 : 70)

const resize = (height: number) => dockHeight.set(Math.round(Math.max(minHeight, Math.min(maxHeight, height)) * 5) / 5)

const update = (changes: Partial<ReturnType<typeof dockState.get>>) => dockState.set({ ...dockState.get(), ...changes })

async function contentOf(item: DockItem) {
  if (item.type === 'terminal') {
    const { Terminal } = await import('../screens/pods/Terminal')
    return <Terminal {...item} />
  }
  const { LogView } = await import('../screens/logs/LogView')
  return <LogView source={item.source} docked={item.filters ?? {}} fill />
}

/** Selects the item's tab, after adding it if necessary. */
export async function openTab(item: DockItem) {
  const id = JSON.stringify(item)
  const content = await contentOf(item)
  const { tabs } = dockState.get()
  const exists = tabs.some((tab) => tab.id === id)
  if (!exists && tabs.length >= maxTabs) return toast(`The dock holds ${maxTabs} tabs. Close a tab first.`, 'error')
  update({ tabs: exists ? tabs : [...tabs, { id, item, content }], selected: id, minimized: false, Panel })
}

function closeTab(id: string) {
  const { tabs, selected } = dockState.get()
  const rest = tabs.filter((tab) => tab.id !== id)
  update({ tabs: rest, selected: selected === id ? rest.at(-1)?.id : selected })
  document.querySelector<HTMLElement>(rest.length > 0 ? '.dock' : 'main')?.focus()
}

function describe(item: DockItem) {
  if (item.type === 'logs') {
    const { namespace, pod, workload, title } = item.source
    return { Icon: ScrollText, noun: 'Logs', namespace, name: title || pod || workload || namespace }
  }
  const name = [item.pod, item.container].filter(Boolean).join('/')
  return { Icon: SquareTerminal, noun: 'Terminal', namespace: item.namespace, name }
}

function Handle({ height }: { height: number }) {
  const drag = ({ currentTarget, pointerId, clientY }: PointerEvent) => {
    if (currentTarget.hasPointerCapture(pointerId)) resize((1 - (clientY + 36) / innerHeight) * 100)
  }
  const press = (event: KeyboardEvent) => {
    if (event.key === 'ArrowUp' || event.key === 'ArrowDown') resize(height + (event.key === 'ArrowUp' ? 5 : -5))
  }
  return (
    <hr
      className="dock-handle"
      tabIndex={0}
      aria-label="Height of the dock"
      aria-valuemin={minHeight}
      aria-valuemax={maxHeight}
      aria-valuenow={height}
      onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
      onPointerMove={drag}
      onKeyDown={press}
    />
  )
}

/** Hidden tabs stay mounted at their full size, so that their sessions and layouts are unchanged. */
function Panel() {
  const { tabs, selected, minimized } = useStore(dockState)
  const height = useStore(dockHeight)
  return (
    <section className="dock" aria-label="Dock" tabIndex={-1}>
      {!minimized && <Handle height={height} />}
      <div className="dock-bar">
        <ul className="grow">
          {tabs.map(({ id, item }) => {
            const { Icon, noun, namespace, name } = describe(item)
            return (
              <li key={id}>
                <button
                  type="button"
                  className="row"
                  title={`${noun} of ${name} in the namespace ${namespace}`}
                  aria-label={`${noun} of ${name}`}
                  aria-pressed={id === selected && !minimized}
                  onClick={() => update({ selected: id, minimized: false })}
                >
                  <Icon />
                  <span className="truncate">{name}</span>
                </button>
                <Button
                  variant="quiet"
                  icon={X}
                  label={`Close the ${noun.toLowerCase()} of ${name}`}
                  onPress={() => closeTab(id)}
                />
              </li>
            )
          })}
        </ul>
        <Button
          variant="quiet"
          icon={minimized ? ChevronUp : ChevronDown}
          label={minimized ? 'Restore the dock' : 'Minimize the dock'}
          onPress={() => update({ minimized: !minimized })}
        />
      </div>
      <div className="dock-body" style={{ height: minimized ? 0 : `${height}dvh` }}>
        {tabs.map(({ id, content }) => (
          <div key={id} style={{ height: `${height}dvh` }} inert={minimized || id !== selected}>
            {content}
          </div>
        ))}
      </div>
    </section>
  )
}
