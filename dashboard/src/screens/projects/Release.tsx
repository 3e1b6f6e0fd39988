import type { view } from '../../api/messages'
import { Card, Facts } from '../../ui/Page'
import { Age } from '../../ui/Time'

export const Release = ({ helm }: { helm: view.HelmRelease }) => (
  <Card title="Release" note="Read-only">
    <Facts
      facts={[
        ['Chart', helm.chart ? `${helm.chart} ${helm.chartVersion}` : 'Unknown'],
        ['App version', helm.appVersion],
        ['Revision', helm.revision],
        ['Status', helm.status],
        ['Updated', <Age key="updated" time={helm.updated} suffix=" ago" />],
      ]}
    />
    <p className="muted">To upgrade, roll back or uninstall this release, use Helm.</p>
  </Card>
)
