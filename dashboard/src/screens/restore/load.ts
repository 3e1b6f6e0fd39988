import { rpc } from '../../api/http'
import type { recovery } from '../../api/messages'
import { sleep, useRemote } from '../../api/remote'
import { Store, useStore } from '../../lib/store'

const changes = new Store(0)

/** Refreshes all lists of restore points. */
export const reloadPoints = () => changes.set(changes.get() + 1)

/** Lists restore points. Each list queries all nodes, so lists become rarer until `changed` changes. */
export function useListing<T>(key: unknown, list: (signal: AbortSignal) => Promise<T>, changed?: unknown) {
  const reloads = useStore(changes)
  return useRemote<T>(
    key ? [key, changed, reloads] : null,
    async (publish, signal) => {
      for (let delay = 2000; !signal.aborted; delay = Math.min(1.5 * delay, 60_000)) {
        publish(await list(signal))
        await sleep(delay, signal)
      }
    },
    { refresh: 2000, keepWhile: key },
  )
}

export const useMoments = (target: recovery.Target | null, changed?: unknown) =>
  useListing(
    target,
    (signal) => rpc('muster.recovery.v1.RecoveryService/ListMoments', { target: target ?? {} }, signal),
    changed,
  )
