import { useSyncExternalStore } from 'react'

/** A value outside React that components can subscribe to. */
export class Store<T> {
  private value: T
  private readonly listeners = new Set<() => void>()

  constructor(value: T) {
    this.value = value
  }

  get = (): T => this.value

  set = (value: T): void => {
    if (Object.is(value, this.value)) return
    this.value = value
    for (const listener of [...this.listeners]) listener()
  }

  subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }
}

export const useStore = <T>(store: Store<T>): T => useSyncExternalStore(store.subscribe, store.get)

/** Returns a store that survives reloads, and that all tabs share. */
export function persistentStore<T>(key: string, fallback: T): Store<T> {
  const read = (): T => {
    try {
      return JSON.parse(localStorage.getItem(key) ?? '') ?? fallback
    } catch {
      return fallback
    }
  }
  const store = new Store(read())
  store.subscribe(() => localStorage.setItem(key, JSON.stringify(store.get() ?? null)))
  addEventListener('storage', (event) => event.key === key && store.set(read()))
  return store
}
