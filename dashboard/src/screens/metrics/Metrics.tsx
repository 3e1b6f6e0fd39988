import { Lightbulb } from 'lucide-react'
import { useAllowed } from '../../api/permissions'
import { useLoad } from '../../api/remote'
import type { Unit } from '../../lib/units'
import { setParameters, useNamespace, useParameter } from '../../lib/url'
import { Button } from '../../ui/Button'
import { Segmented, Select } from '../../ui/Field'
import { Menu, MenuItem } from '../../ui/Menu'
import { Card, Page } from '../../ui/Page'
import { TimeRangePicker, useTimeRange } from '../../ui/Time'
import { evaluateInstant, evaluateRange } from './evaluate'
import { type Example, examples } from './examples'
import { QueryEditor } from './QueryEditor'
import { Results } from './Results'
import { Share } from './Share'
import './metrics.css'

const units: [Unit, string][] = [
  ['number', 'No unit'],
  ['bytes', 'Bytes'],
  ['bytesPerSecond', 'Bytes per second'],
  ['cores', 'CPU cores'],
  ['perSecond', 'Per second'],
  ['percent', 'Percent'],
  ['seconds', 'Seconds'],
]

/** Each query is an entry in the browser's history. A unit belongs to one query, and would mislabel the next. */
const open = (query: string, unit = '') => setParameters({ query, unit, series: '' }, { replace: false })

const Examples = ({ offered }: { offered: Example[] }) => (
  <Card title="Start with an example">
    <div className="query-examples">
      {offered.map(({ title, query, unit }) => (
        <button key={title} type="button" onClick={() => open(query, unit)}>
          <strong>{title}</strong>
          <code className="muted">{query}</code>
        </button>
      ))}
    </div>
  </Card>
)

export default function Metrics() {
  const [text] = useParameter('query')
  const [view, setView] = useParameter('view', 'chart')
  const [unitName, setUnit] = useParameter('unit', 'number')
  const unit = units.find(([name]) => name === unitName)?.[0] ?? 'number'
  const namespace = useNamespace()
  const range = useTimeRange()
  const query = { text, namespace, range }
  const evaluate = view === 'table' ? evaluateInstant : evaluateRange
  const remote = useLoad(text ? [query, view] : null, (signal) => evaluate(query, signal), {
    refresh: 'seconds' in range ? 15_000 : undefined,
  })
  const seesCluster = useAllowed({ verb: 'get', resource: 'series.metrics.muster.io' }) && !namespace
  const offered = examples.filter(({ cluster }) => !cluster || seesCluster)

  const actions = text && (
    <>
      <Menu trigger={<Button icon={Lightbulb}>Examples</Button>}>
        {offered.map(({ title, query, unit }) => (
          <MenuItem key={title} onAction={() => open(query, unit)}>
            {title}
          </MenuItem>
        ))}
      </Menu>
      <Share range={range} />
    </>
  )
  const scope = namespace ? `the namespace ${namespace}` : 'the metrics history'
  return (
    <Page title="Metrics" description={`Query ${scope} with PromQL.`} actions={actions}>
      <QueryEditor query={query} onRun={(draft) => (draft === text ? remote.reload() : open(draft))} />
      {text ? (
        <>
          <div className="row wrap">
            <Segmented
              label="View"
              value={view}
              onChange={setView}
              options={[
                ['chart', 'Chart'],
                ['table', 'Table'],
              ]}
            />
            <Select label="Unit" value={unit} onChange={setUnit} options={units} />
            <span className="grow" />
            <TimeRangePicker />
          </div>
          <Results query={query} remote={remote} unit={unit} />
        </>
      ) : (
        <Examples offered={offered} />
      )}
    </Page>
  )
}
