import { type RequestOf, type ResponseOf, rpc } from '../../api/http'
import type { recovery } from '../../api/messages'
import { sleep, useRemote } from '../../api/remote'
import { Store, useStore } from '../../lib/store'

export const listPoints = 'muster.recovery.v1.RecoveryService/ListPoints'
const listMoments = 'muster.recovery.v1.RecoveryService/ListMoments'

const changes = new Store(0)

/** Refreshes all lists of restore points. */
export const reloadPoints = () => changes.set(changes.get() + 1)

/** Lists restore points. Each list queries all nodes, so lists become rarer until `changed` changes. */
export const useListing = <M extends typeof listPoints | typeof listMoments>(
  method: M,
  request: RequestOf<M> | null,
  changed?: unknown,
) => {
  const reloads = useStore(changes)
  return useRemote<ResponseOf<M>>(
    request && [request, changed, reloads],
    async (publish, signal) => {
      for (let delay = 2000; request && !signal.aborted; delay = Math.min(1.5 * delay, 60_000)) {
        publish(await rpc(method, request, signal))
        await sleep(delay, signal)
      }
    },
    { refresh: 2000, keepWhile: request },
  )
}

export const useMoments = (target: recovery.Target | null, changed?: unknown) =>
  useListing(listMoments, target && { target }, changed)
