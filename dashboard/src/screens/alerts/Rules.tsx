import { ListChecks } from 'lucide-react'
import { Link } from 'wouter'
import type { alerts, view } from '../../api/messages'
import { formatPeriod } from '../../lib/format'
import { detailsLink } from '../../lib/links'
import { Card, SimpleTable } from '../../ui/Page'
import { Empty } from '../../ui/States'
import { Status } from '../../ui/Status'

const states: Record<string, [view.Health, string]> = {
  inactive: ['HEALTH_HEALTHY', 'Not firing'],
  pending: ['HEALTH_PROGRESSING', 'Pending'],
  firing: ['HEALTH_FAILING', 'Firing'],
  failing: ['HEALTH_DEGRADED', 'Error'],
}

const resources: Record<string, string> = {
  configmap: 'configmaps',
  prometheusrule: 'prometheusrules.monitoring.coreos.com',
}

function Source({ rule: { source, namespace } }: { rule: alerts.Rule }) {
  const [kind = '', name = ''] = source.split('/')
  const resource = resources[kind]
  if (!resource) return <span className="muted">Built-in</span>
  return (
    <Link className="link" href={detailsLink({ resource, namespace, name })}>
      {namespace}/{name}
    </Link>
  )
}

function State({ rule }: { rule: alerts.Rule }) {
  const [health, word] = states[rule.state] ?? ['HEALTH_INACTIVE', 'Not evaluated']
  return <Status health={health}>{word}</Status>
}

const Definition = ({ rule: { name, expression, error, warning } }: { rule: alerts.Rule }) => (
  <div className="alert-rule alert-text">
    {name ? (
      <details className="disclosure">
        <summary>
          <strong>{name}</strong>
        </summary>
        <code>{expression}</code>
      </details>
    ) : (
      <strong>Invalid rules</strong>
    )}
    {(error || warning) && <p className={error ? 'alert-error' : 'muted'}>{error || warning}</p>}
  </div>
)

export const Rules = ({ rules }: { rules: alerts.Rule[] }) => (
  <Card title="Rules" note="These add to the problems, which need no rule" flush>
    {rules.length === 0 ? (
      <Empty icon={ListChecks} title="No rules">
        Put rules in Prometheus’ format into a ConfigMap with the label <code>muster.io/alert-rules=true</code>.
      </Empty>
    ) : (
      <SimpleTable
        label="Rules"
        rows={rules.map((rule, position) => ({ rule, position }))}
        rowKey={({ position }) => String(position)}
        columns={[
          ['Rule', ({ rule }) => <Definition rule={rule} />],
          ['State', ({ rule }) => <State rule={rule} />],
          ['Severity', ({ rule }) => rule.severity],
          ['For', ({ rule }) => rule.pendingFor && formatPeriod(Number.parseFloat(rule.pendingFor))],
          ['Source', ({ rule }) => <Source rule={rule} />],
        ]}
      />
    )}
  </Card>
)
