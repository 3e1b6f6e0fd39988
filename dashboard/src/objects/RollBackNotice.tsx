import { History } from 'lucide-react'
import { navigate } from 'wouter/use-browser-location'
import { query } from '../api/http'
import type { Ref } from '../api/objects'
import { useProject } from '../api/views'
import { objectLink } from '../lib/links'
import { Button } from '../ui/Button'
import { closeDialog } from '../ui/Dialog'
import { Notice } from '../ui/States'

/** Leads from a dialog that reverts single objects to the rollback of their application, if it has an earlier revision. */
export function RollBackNotice({ application }: { application: Ref | undefined }) {
  const { record } = useProject(application ?? null).data ?? {}
  if (!application || !record || record.revisions.length < 2) return null
  const open = () => {
    closeDialog()
    navigate(objectLink(application) + query({ tab: 'revisions' }))
  }
  return (
    <Notice tone="warn">
      <div className="stack">
        <p>
          <strong>To undo a deployment, roll back the application.</strong> A rollback restores all its services and
          variables. If you revert only objects, that is drift, and the next deployment resets them.
        </p>
        <div className="row">
          <Button variant="primary" icon={History} onPress={open}>
            Choose a revision
          </Button>
        </div>
      </div>
    </Notice>
  )
}
