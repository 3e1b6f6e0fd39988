import { useRpc } from '../../api/remote'
import { Page } from '../../ui/Page'
import { Loaded } from '../../ui/States'
import { Destinations } from './Destinations'

export default function Backups() {
  const remote = useRpc('muster.backup.v1.BackupService/GetStatus', {}, { refresh: 2000 })
  return (
    <Page title="Backups">
      <Loaded remote={remote}>{(status) => <Destinations {...status} reload={remote.reload} />}</Loaded>
    </Page>
  )
}
