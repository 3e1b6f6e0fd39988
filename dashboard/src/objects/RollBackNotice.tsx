import { History } from 'lucide-react'
import { navigate } from 'wouter/use-browser-location'
import { query } from '../api/http'
import type { view } from '../api/messages'
import type { Ref } from '../api/objects'
import { useProject } from '../api/views'
import { objectLink } from '../lib/links'
import { Button } from '../ui/Button'
import { closeDialog } from '../ui/Dialog'
import { Notice } from '../ui/States'

/** Manifests have a page only if a Git source deploys them. */
function revisionsLink(application: Ref, git: view.GitSource | undefined) {
  if (application.resource === 'compose') return objectLink(application) + query({ tab: 'revisions' })
  return git?.source && objectLink(git.source) + query({ tab: 'revisions', target: git.targets[0]?.path })
}

/** Leads from a dialog that reverts single objects to the rollback of their application, if it has an earlier revision. */
export function RollBackNotice({ application }: { application: Ref | undefined }) {
  const { record, git } = useProject(application ?? null).data ?? {}
  if (!application || !record || record.revisions.length < 2) return null
  const link = revisionsLink(application, git)
  const open = (link: string) => () => {
    closeDialog()
    navigate(link)
  }
  return (
    <Notice tone="warn">
      <div className="stack">
        <p>
          <strong>
            To undo a deployment, roll back the application
            {link ? '' : ` with muster undo application/${application.name}`}.
          </strong>{' '}
          A rollback restores all its services and variables. If you revert only objects, that is drift, and the next
          deployment resets them.
        </p>
        {link && (
          <div className="row">
            <Button variant="primary" icon={History} onPress={open(link)}>
              Choose a revision
            </Button>
          </div>
        )}
      </div>
    </Notice>
  )
}
