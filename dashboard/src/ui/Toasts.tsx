import { CircleAlert, CircleCheck } from 'lucide-react'
import { Store, useStore } from '../lib/store'
import { Prose } from './Prose'
import './overlays.css'

const toasts = new Store<{ id: number; text: string; kind: 'done' | 'error' }[]>([])
let lastId = 0

/** Briefly reports the result of an action. */
export function toast(text: string, kind: 'done' | 'error' = 'done') {
  const id = ++lastId
  toasts.set([...toasts.get().filter((other) => other.text !== text), { id, text, kind }].slice(-3))
  setTimeout(() => toasts.set(toasts.get().filter((other) => other.id !== id)), kind === 'done' ? 4000 : 10_000)
}

export const Toasts = () => (
  <div className="toasts" role="status" data-react-aria-top-layer>
    {useStore(toasts).map(({ id, text, kind }) => (
      <div key={id} className={`toast ${kind}`}>
        {kind === 'done' ? <CircleCheck /> : <CircleAlert />}
        <span>
          <Prose>{text}</Prose>
        </span>
      </div>
    ))}
  </div>
)
