import type { backup } from '../../api/messages'

/** Says how a backup request has ended, as `muster backup now` does. */
export function outcomeOf(places: backup.Place[], request: string): 'running' | 'failed' | 'passed' {
  const busy = ({ running, served }: backup.Place) => running || BigInt(served) < BigInt(request)
  if (places.length === 0 || places.some(busy)) return 'running'
  return places.some(({ problem, fallback }) => problem && problem !== fallback) ? 'failed' : 'passed'
}

/** Whether every backup stays on the disk of the server that takes it, because no destination is configured. */
export const lacksDestination = ({ places }: backup.GetStatusResponse) =>
  places.length > 0 && places.every(({ ownDisk }) => ownDisk)
