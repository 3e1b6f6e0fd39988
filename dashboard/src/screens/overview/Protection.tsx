import { Archive, BellOff, type LucideIcon } from 'lucide-react'
import type { ReactNode } from 'react'
import { useAdministrator } from '../../api/permissions'
import { useRpc } from '../../api/remote'
import { ButtonLink } from '../../ui/Button'
import { Card } from '../../ui/Page'
import { lacksDestination } from '../backups/outcome'

const Item = (props: { icon: LucideIcon; title: string; action: string; href: string; children: ReactNode }) => (
  <li>
    <props.icon />
    <p>
      <strong>{props.title}</strong> <span className="muted">{props.children}</span>
    </p>
    <ButtonLink href={props.href}>{props.action}</ButtonLink>
  </li>
)

/** Leads an administrator to backups and alerts, until both are set up. */
export function Protection() {
  const request = useAdministrator() ? {} : null
  const backups = useRpc('muster.backup.v1.BackupService/GetStatus', request, { refresh: 30_000 }).data
  const alerts = useRpc('muster.alerts.v1.AlertService/List', request, { refresh: 30_000 }).data
  const noBackups = backups && lacksDestination(backups)
  const noReceivers = alerts?.managesReceivers && alerts.receivers.length === 0
  if (!noBackups && !noReceivers) return null
  return (
    <Card title="Finish the setup" flush>
      <ul className="overview-setup">
        {noBackups && (
          <Item icon={Archive} title="Your data is not backed up." action="Set up backups" href="/backups?setup=yes">
            Backups stay on the servers’ disks, and omit volumes.
          </Item>
        )}
        {noReceivers && (
          <Item icon={BellOff} title="Alerts have no receiver." action="Set up alerts" href="/alerts?tab=receivers">
            Get a message by email or chat when something fails.
          </Item>
        )}
      </ul>
    </Card>
  )
}
