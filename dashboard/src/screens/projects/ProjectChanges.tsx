import type { history } from '../../api/messages'
import { ChangeList } from '../../objects/Changes'
import { parseObject } from '../../objects/history'
import { Card } from '../../ui/Page'
import { isMarked, type Project, scopeOf } from './project'

export function ProjectChanges({ project }: { project: Project }) {
  // Each deployment creates and deletes pods that only pull images.
  const belongs = ({ resource, before, after }: history.Entry) =>
    resource !== 'pods' && isMarked(parseObject(after || before), project.markers)
  return (
    <Card flush>
      <ChangeList
        key={JSON.stringify(project.markers)}
        namespace={scopeOf(project)}
        only={belongs}
        readOnly={project.kind === 'helm'}
      />
    </Card>
  )
}
