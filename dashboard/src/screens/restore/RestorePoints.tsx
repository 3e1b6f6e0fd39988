import type { recovery } from '../../api/messages'
import type { Remote } from '../../api/remote'
import { Card } from '../../ui/Page'
import { Loaded } from '../../ui/States'
import { useMoments } from './load'
import { Moments } from './Moments'
import { openRestore } from './RestoreDialog'

interface Props {
  target: recovery.Target
  title?: string
}

export const RestorePointsCard = ({
  target,
  title,
  remote,
}: Props & { remote: Remote<recovery.ListMomentsResponse> }) => (
  <Card title={title} flush>
    <Loaded remote={remote}>
      {(listed) => <Moments namespace={target.namespace} listed={listed} onRestore={(id) => openRestore(target, id)} />}
    </Loaded>
  </Card>
)

/** The restore points of an application or a workload, which need not exist. */
export const RestorePoints = (props: Props) => <RestorePointsCard {...props} remote={useMoments(props.target)} />
