import { ArrowRight, Undo2 } from 'lucide-react'
import { useMemo } from 'react'
import { readHistory } from '../api/history'
import type { history } from '../api/messages'
import { useAllowed } from '../api/permissions'
import { count, formatDateTime } from '../lib/format'
import { objectLink } from '../lib/links'
import { Button, ButtonLink } from '../ui/Button'
import { openDialog } from '../ui/Dialog'
import { applicationOf } from './application'
import { Diff } from './Diff'
import { parseObject } from './history'
import { UndoDialog } from './Undo'

const entryLimit = 20

function EntryDiff({ entry }: { entry: history.Entry }) {
  const [before, after] = useMemo(
    () => [parseObject(entry.before), parseObject(entry.after, entry.changedKeys)],
    [entry.before, entry.after, entry.changedKeys],
  )
  const title = `${entry.kind} ${entry.name}`
  if (!before && !after) return <p className="muted">The history does not keep the content of {title}.</p>
  return <Diff title={title} before={before} after={after} />
}

interface Props {
  change: history.Change
  namespace: string
  readOnly?: boolean
}

/** The diffs of a transaction. It is loaded on demand, with the libraries for YAML and diffs. */
export default function ChangeDetails({ change, namespace, readOnly }: Props) {
  const { id, entries, time, client } = change
  const [first] = entries
  const scope = useAllowed(readHistory(namespace)) === false ? first?.namespace || (first?.name ?? '') : namespace
  // The history never has the values of a Secret.
  const reversible = entries.some(
    ({ action, resource, changedKeys }) =>
      action !== 'ACTION_FORGET' && changedKeys.length === 0 && (resource !== 'secrets' || action !== 'ACTION_DELETE'),
  )
  const undo = () => {
    const application = entries
      .map(({ before, after }) => applicationOf(parseObject(after || before) ?? {}))
      .find(Boolean)
    openDialog(<UndoDialog namespace={scope} id={id} application={application} />)
  }
  return (
    <div className="activity-details">
      <div className="row wrap">
        {reversible && !readOnly && (
          <Button icon={Undo2} onPress={undo}>
            Undo
          </Button>
        )}
        {first && !first.gone && first.action !== 'ACTION_DELETE' && objectLink(first) !== location.pathname && (
          <ButtonLink href={objectLink(first)} icon={ArrowRight}>
            Open {first.kind}
          </ButtonLink>
        )}
        <span className="muted small">
          {[`Change ${id}`, time && formatDateTime(time), client].filter(Boolean).join(' · ')}
        </span>
      </div>
      {entries.slice(0, entryLimit).map((entry) => (
        <EntryDiff key={`${entry.revision}/${entry.uid}`} entry={entry} />
      ))}
      {entries.length > entryLimit && (
        <p className="muted">
          To see {count(entries.length - entryLimit, 'more object')}, run <code>muster history {id}</code>.
        </p>
      )}
    </div>
  )
}
