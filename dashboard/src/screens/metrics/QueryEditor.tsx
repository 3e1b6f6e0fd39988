import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  currentCompletions,
  moveCompletionSelection,
  selectedCompletion,
} from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap, insertNewline } from '@codemirror/commands'
import { syntaxHighlighting } from '@codemirror/language'
import { Compartment } from '@codemirror/state'
import { EditorView, keymap, placeholder } from '@codemirror/view'
import { classHighlighter } from '@lezer/highlight'
import { Play } from 'lucide-react'
import { useEffect, useEffectEvent, useRef } from 'react'
import { Button } from '../../ui/Button'
import { promql } from './completion'
import type { Query } from './evaluate'
import '../edit/edit.css'

const language = new Compartment()

/** No completion is preselected, so that Enter runs what the user has typed. Tab takes the first completion. */
function complete(view: EditorView): boolean {
  if (currentCompletions(view.state).length === 0) return false
  if (!selectedCompletion(view.state)) moveCompletionSelection(true)(view)
  return acceptCompletion(view)
}

/** A PromQL editor. It keeps the user's draft until another query is given. */
export function QueryEditor({ query, onRun }: { query: Query; onRun(text: string): void }) {
  const host = useRef<HTMLDivElement>(null)
  const view = useRef<EditorView>(null)
  const run = () => onRun(view.current?.state.doc.toString().trim() ?? '')
  const submit = useEffectEvent((editor: EditorView) => {
    closeCompletion(editor)
    run()
    return true
  })

  useEffect(() => {
    const editor = new EditorView({
      parent: host.current ?? undefined,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLElement>('meta[property=csp-nonce]')?.nonce ?? ''),
        EditorView.contentAttributes.of({
          'aria-label': 'PromQL query',
          'aria-describedby': 'editor-keys',
          tabindex: '0',
        }),
        EditorView.lineWrapping,
        keymap.of([
          ...['Enter', 'Mod-Enter'].map((key) => ({ key, run: (editor: EditorView) => submit(editor) })),
          { key: 'Shift-Enter', run: insertNewline },
          { key: 'Tab', run: complete },
          ...[closeBracketsKeymap, defaultKeymap, historyKeymap].flat(),
        ]),
        autocompletion({ icons: false, selectOnOpen: false, interactionDelay: 0, maxRenderedOptions: 10 }),
        [history(), closeBrackets(), syntaxHighlighting(classHighlighter), language.of([])],
        placeholder('Type a metric, such as memory'),
      ],
    })
    view.current = editor
    return () => editor.destroy()
  }, [])

  useEffect(() => {
    const support = promql(query.namespace, query.range)
    view.current?.dispatch({ effects: language.reconfigure(support.asExtension()) })
    return () => support.destroy()
  }, [query.namespace, query.range])

  useEffect(() => {
    const draft = view.current?.state.doc.toString() ?? ''
    if (draft !== query.text) view.current?.dispatch({ changes: { from: 0, to: draft.length, insert: query.text } })
  }, [query.text])

  return (
    <div className="card editor query-editor">
      <div ref={host} className="editor-host" />
      <div className="editor-footer row small">
        <span id="editor-keys" className="muted grow">
          <kbd>Enter</kbd> run <kbd>Ctrl Space</kbd> suggest <kbd>Tab</kbd> complete <kbd>Shift Enter</kbd> new line
        </span>
        <Button variant="primary" icon={Play} onPress={run}>
          Run
        </Button>
      </div>
    </div>
  )
}
