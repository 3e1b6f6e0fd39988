import { acceptCompletion } from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands'
import { yaml } from '@codemirror/lang-yaml'
import { syntaxHighlighting } from '@codemirror/language'
import { forEachDiagnostic, lintKeymap, nextDiagnostic } from '@codemirror/lint'
import { search, searchKeymap } from '@codemirror/search'
import { Transaction } from '@codemirror/state'
import { EditorView, highlightActiveLine, keymap, lineNumbers, placeholder } from '@codemirror/view'
import { classHighlighter } from '@lezer/highlight'
import { useEffect, useEffectEvent, useRef, useState } from 'react'
import { Status } from '../../ui/Status'
import { assist, syntaxCheck } from './assist'
import type { Format } from './manifests'
import './edit.css'

interface EditorProps {
  value: string
  onChange(value: string): void
  /** Follows onChange if the user has pasted or dropped text. */
  onPaste?(value: string): void
  onSubmit(): void
  format?: Format
  /** Shown while the editor is empty. */
  hint?: string
}

/** A YAML editor for Kubernetes objects or a Compose file. */
export function Editor({ value, onChange, onPaste, onSubmit, format = 'manifests', hint = '' }: EditorProps) {
  const host = useRef<HTMLDivElement>(null)
  const view = useRef<EditorView>(null)
  const [findings, setFindings] = useState('')
  const [severe, setSevere] = useState(false)
  const change = useEffectEvent(onChange)
  const paste = useEffectEvent((text: string) => onPaste?.(text))
  const compose = format === 'compose'
  const submit = useEffectEvent(() => {
    onSubmit()
    return true
  })

  useEffect(() => {
    const editor = new EditorView({
      parent: host.current ?? undefined,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLElement>('meta[property=csp-nonce]')?.nonce ?? ''),
        EditorView.contentAttributes.of({
          'aria-label': compose ? 'Compose file' : 'YAML',
          'aria-describedby': 'editor-keys',
          tabindex: '0',
        }),
        EditorView.lineWrapping,
        keymap.of([
          ...['Mod-s', 'Mod-Enter'].map((key) => ({ key, run: () => submit() })),
          { key: 'Tab', run: acceptCompletion },
          indentWithTab,
          ...[defaultKeymap, historyKeymap, searchKeymap, lintKeymap].flat(),
        ]),
        [lineNumbers(), highlightActiveLine(), history(), search({ top: true }), placeholder(hint)],
        [yaml(), syntaxHighlighting(classHighlighter), compose ? syntaxCheck : assist],
        EditorView.updateListener.of(({ state, transactions }) => {
          if (transactions.some((t) => t.docChanged && !t.annotation(Transaction.remote))) change(state.doc.toString())
          if (transactions.some((t) => t.isUserEvent('input.paste') || t.isUserEvent('input.drop')))
            paste(state.doc.toString())
          const all: string[] = []
          let errors = 0
          forEachDiagnostic(state, ({ message, severity }, from) => {
            // Errors come before warnings.
            all.splice(
              severity === 'error' ? errors++ : all.length,
              0,
              `Line ${state.doc.lineAt(from).number}: ${message}`,
            )
          })
          setSevere(errors > 0)
          setFindings(all.length > 1 ? `${all[0]} (${all.length - 1} more)` : (all[0] ?? ''))
        }),
      ],
    })
    view.current = editor
    return () => editor.destroy()
  }, [hint, compose])

  // Replacing only the part that differs keeps the cursor and the scroll position.
  useEffect(() => {
    const old = view.current?.state.doc.toString() ?? value
    if (old === value) return
    let [from, tail] = [0, 0]
    while (from < old.length && old[from] === value[from]) from++
    while (from + tail < Math.min(old.length, value.length) && old.at(-1 - tail) === value.at(-1 - tail)) tail++
    view.current?.dispatch({
      changes: { from, to: old.length - tail, insert: value.slice(from, value.length - tail) },
      annotations: [Transaction.remote.of(true), Transaction.addToHistory.of(false)],
    })
  }, [value])

  const showNext = () => {
    view.current?.focus()
    if (view.current) nextDiagnostic(view.current)
  }
  return (
    <div className="card editor">
      <div ref={host} className="editor-host" />
      <div className="editor-footer row small">
        <div className="grow" role="status">
          {findings && (
            <button type="button" onClick={showNext}>
              <Status health={severe ? 'HEALTH_FAILING' : 'HEALTH_DEGRADED'}>{findings}</Status>
            </button>
          )}
        </div>
        <span id="editor-keys" className="muted">
          {!compose && (
            <>
              <kbd>Ctrl Space</kbd> complete{' '}
            </>
          )}
          <kbd>Ctrl S</kbd> review <kbd>Esc</kbd>
          <kbd>Tab</kbd> leave the editor
        </span>
      </div>
    </div>
  )
}
