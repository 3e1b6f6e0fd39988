import { navigate } from 'wouter/use-browser-location'
import { query } from '../../api/http'
import { useNamespace } from '../../lib/url'
import { Dialog, openDialog } from '../../ui/Dialog'
import { toast } from '../../ui/Toasts'
import { useStoredDraft } from './draft'
import { type Format, formatOf } from './manifests'

const editors = {
  compose: { path: '/deploy', mode: 'compose', title: 'the Compose form', finding: 'This is a Compose file' },
  manifests: { path: '/create', mode: '', title: 'the YAML editor', finding: 'These are Kubernetes manifests' },
}

/**
 * Returns a function that takes a text to the editor for a format, and reports whether the text has that format. Each
 * editor's draft is named after its format. clear removes the text from the current editor.
 */
export function useHandover(format: Format, clear: () => void) {
  const ns = useNamespace()
  const { draft, setDraft } = useStoredDraft<{ text?: string }>(format)
  const { path, mode, title, finding } = editors[format]
  return (text: string) => {
    if (formatOf(text) !== format) return false
    const run = async () => {
      clear()
      setDraft({ ...draft, text })
      navigate(path + query({ mode, ns }))
      toast(`${finding}, so your text is now in ${title}.`)
    }
    if (draft?.text && draft.text !== text) {
      openDialog(
        <Dialog title={finding} action={{ label: 'Replace and continue', danger: true, run }}>
          <p>Your text belongs in {title}, where it replaces another text that you have not applied.</p>
        </Dialog>,
      )
    } else {
      run()
    }
    return true
  }
}
