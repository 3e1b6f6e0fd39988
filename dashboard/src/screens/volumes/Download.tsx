import { Download } from 'lucide-react'
import { token } from '../../api/session'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { timeStamp } from './points'
import type { ClaimName } from './volumes'

/** Submits a form, because the browser then streams the response to its disk. A new tab shows an error. */
async function download({ namespace, name: claim }: ClaimName) {
  const form = Object.assign(document.createElement('form'), {
    method: 'POST',
    target: '_blank',
    action: `/muster/rpc/download/${namespace}-${claim}-${timeStamp(new Date())}.tar`,
  })
  for (const [name, value] of Object.entries({ namespace, claim, token: await token() })) {
    form.append(Object.assign(document.createElement('input'), { type: 'hidden', name, value }))
  }
  document.body.append(form)
  form.submit()
  form.remove()
}

const DownloadDialog = ({ claim }: { claim: ClaimName }) => (
  <Dialog title={`Download ${claim.name}`} action={{ label: 'Download', run: () => download(claim) }}>
    <p>You get a tar archive of the volume's files at one instant. The pods may pause for up to 2 seconds.</p>
    <p>
      A new tab stays open until the download starts, which can take minutes for a large volume. If the export is
      interrupted, your browser marks the download as failed.
    </p>
  </Dialog>
)

export const DownloadButton = ({ claim }: { claim: ClaimName }) => (
  <Button
    icon={Download}
    needs={{ verb: 'create', resource: 'pods', namespace: claim.namespace }}
    onPress={() => openDialog(<DownloadDialog claim={claim} />)}
  >
    Download
  </Button>
)
