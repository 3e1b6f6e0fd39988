import type { recovery } from '../../api/messages'
import type { Remote } from '../../api/remote'
import { count, formatDateTime } from '../../lib/format'
import { useParameter } from '../../lib/url'
import { SearchField } from '../../ui/Field'
import { Card, SimpleTable } from '../../ui/Page'
import { Loaded } from '../../ui/States'
import { Age } from '../../ui/Time'
import { Gaps } from '../restore/Gaps'
import { Claim } from './Cells'
import { groupByClaim, type History, summarize } from './points'
import { keyOf, maxRows } from './volumes'

function expiry({ points }: History) {
  const expires = points.find((point) => point.expires && !point.unavailable)?.expires
  return expires ? formatDateTime(expires) : '–'
}

/** The PVCs that no longer exist, but have restore points. */
export function DeletedVolumes({ deleted }: { deleted: Remote<recovery.ListPointsResponse> }) {
  const [search, setSearch] = useParameter('deleted')
  const all = groupByClaim(deleted.data?.points ?? [])
  const rows = all.filter((history) => keyOf(history).includes(search.trim().toLowerCase()))
  const shown = `${rows.length > maxRows ? `The newest ${maxRows} of ` : ''}${count(rows.length, 'volume')}`
  const filter = <SearchField label="Filter deleted volumes" value={search} onChange={setSearch} />
  return (
    <div id="deleted">
      <Card title="Deleted volumes" note={all.length > 0 && shown} actions={all.length > 0 && filter} flush>
        <Loaded remote={deleted} lines={1}>
          {({ gaps }) => (
            <>
              {all.length > 0 && (
                <SimpleTable
                  label="Deleted volumes"
                  rows={rows.slice(0, maxRows)}
                  rowKey={keyOf}
                  columns={[
                    ['Name', (history) => <Claim {...history} />],
                    ['Newest data', ({ points }) => <Age time={points[0]?.time} suffix=" ago" />],
                    ['Restore points', ({ points }) => summarize(points)],
                    ['In the trash until', expiry],
                  ]}
                />
              )}
              <p className="volume-hint muted small">
                A deleted volume is listed for as long as you can restore it. If a new volume has its name, the earlier
                data is on the page of that volume.
              </p>
              <Gaps gaps={gaps.filter(({ cause }) => cause !== 'CAUSE_NOT_INSTALLED')} />
            </>
          )}
        </Loaded>
      </Card>
    </div>
  )
}
