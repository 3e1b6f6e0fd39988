// The parts of a revision that several pages show.
import type { view } from '../../api/messages'
import { count } from '../../lib/format'
import { Status } from '../../ui/Status'
import { Age } from '../../ui/Time'
import './revision.css'

/** The number of changes that are shown without unfolding. */
const unfolded = 4

export function Outcome({ revision: { outcome }, newest }: { revision: view.Revision; newest: boolean }) {
  if (outcome === 'Replaced') return <Status health="HEALTH_INACTIVE">{outcome}</Status>
  if (outcome) return <Status health={outcome === 'Succeeded' ? 'HEALTH_HEALTHY' : 'HEALTH_FAILING'}>{outcome}</Status>
  // The record cannot tell whether the client is still running.
  return <Status health={newest ? 'HEALTH_PROGRESSING' : 'HEALTH_INACTIVE'}>Not finished</Status>
}

const Lines = ({ texts }: { texts: string[] }) => [...new Set(texts)].map((text) => <p key={text}>{text}</p>)

export function RevisionChanges({ revision: { changes, changesTotal } }: { revision: view.Revision }) {
  if (changesTotal === 0) return <span className="muted project-none">–</span>
  return (
    <div className="revision-changes">
      <Lines texts={changes.slice(0, unfolded)} />
      {changesTotal > unfolded && (
        <details>
          <summary className="link">{count(changesTotal - unfolded, 'more change')}</summary>
          <Lines texts={changes.slice(unfolded)} />
          {changesTotal > changes.length && (
            <p className="muted">The tab Changes has the other {changesTotal - changes.length}.</p>
          )}
        </details>
      )}
    </div>
  )
}

/** Says who has deployed a revision, and when. */
export const Provenance = ({ revision: { author, origin, time } }: { revision: view.Revision }) => (
  <>
    {[author, origin].filter(Boolean).join(', ')}
    {time && ', '}
    <Age time={time} suffix=" ago" />
  </>
)
