import { ClipboardPaste, Eye, EyeOff, Plus, X } from 'lucide-react'
import { type ClipboardEvent, type KeyboardEvent, type ReactNode, useId, useRef, useState } from 'react'
import type { project } from '../../api/messages'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Checkbox, TextArea } from '../../ui/Field'
import { type Dialect, firstError, isVariable, type Line, type Remark, readLines, type Variable } from './dotenv'
import { addPasted, append, byName, hasReferences, isBlank, isSecret, nameErrors } from './lines'
import './rows.css'

function PasteDialog({ initial = '', dialect, add }: { initial?: string; dialect: Dialect; add(lines: Line[]): void }) {
  const [text, setText] = useState(initial)
  const lines = readLines(text, dialect)
  const error = firstError(lines)
  return (
    <Dialog
      title="Paste a .env file"
      action={{ label: 'Add the variables', disabled: !text.trim() || !!error, run: async () => add(lines) }}
    >
      <TextArea
        label="Text of the .env file"
        placeholder="NAME=value"
        hint={`A variable replaces the row with its name. Comments are ${dialect === 'compose' ? 'kept' : 'not stored'}.`}
        error={error}
        value={text}
        onChange={setText}
      />
    </Dialog>
  )
}

/** A comment can have an old password. */
const masked = (text: string) => text.replace(/=.+/s, '=••••••')

const RemarkRow = ({ line, visible, onRemove }: { line: Remark; visible: boolean; onRemove(): void }) => (
  <li className="variable-remark">
    <code className="muted">{visible ? line.source : line.error ? '••••••' : masked(line.source)}</code>
    <Button variant="quiet" icon={X} label="Remove the line" onPress={onRemove} />
    {line.error && <small className="variable-note muted">This line is kept as it is. {line.error}</small>}
  </li>
)

/** Enter submits the form, as in any other field. Shift+Enter adds a line break. */
function submitOnEnter(event: KeyboardEvent<HTMLTextAreaElement>) {
  if (event.key !== 'Enter' || event.shiftKey || event.nativeEvent.isComposing) return
  event.preventDefault()
  event.currentTarget.form?.requestSubmit()
}

const verbatim = { autoComplete: 'off', autoCapitalize: 'off', autoCorrect: 'off', spellCheck: false }

interface RowProps {
  line: Variable
  dialect: Dialect
  visible: boolean
  autoFocus: boolean
  /** Whether to offer the expansion of the value. */
  expandable: boolean
  nameError?: string
  valueError?: string
  note?: string
  onChange(line: Variable): void
  onPaste(text: string): void
  onRemove(): void
}

function VariableRow({ line, dialect, visible, autoFocus, expandable, nameError, valueError, note, ...on }: RowProps) {
  const id = useId()
  const valueField = useRef<HTMLTextAreaElement>(null)
  const { name, value, comment, stored, suggested } = line
  const edit = (fields: Partial<Variable>) => on.onChange({ ...line, source: undefined, suggested: false, ...fields })
  const paste = (event: ClipboardEvent) => {
    const text = event.clipboardData.getData('text')
    if (!text.includes('=')) return
    event.preventDefault()
    on.onPaste(text)
  }
  const rename = (typed: string) => {
    edit({ name: typed.replace(/[\s=#]/g, '') })
    if (typed.endsWith('=')) valueField.current?.focus()
  }
  const isMasked = !visible && value !== '' && (dialect === 'compose' || isSecret(line))
  const error = nameError ?? valueError
  return (
    <li className="variable">
      <input
        className="input mono"
        aria-label="Variable name"
        aria-invalid={!!nameError}
        aria-describedby={id}
        placeholder="NAME"
        // biome-ignore lint/a11y/noAutofocus: the user has just added the row.
        autoFocus={autoFocus}
        readOnly={stored || suggested}
        value={name}
        onChange={(event) => rename(event.target.value)}
        onPaste={paste}
        {...verbatim}
      />
      <textarea
        ref={valueField}
        className={`input mono ${isMasked ? 'masked' : ''}`}
        aria-label={name || 'Variable value'}
        aria-invalid={!!valueError}
        aria-describedby={id}
        placeholder={stored ? 'Unchanged' : suggested ? 'Not set' : 'Empty'}
        rows={1}
        value={value}
        onChange={(event) => edit({ value: event.target.value })}
        onKeyDown={submitOnEnter}
        {...verbatim}
      />
      {dialect === 'container' && (
        <Checkbox checked={isSecret(line)} onChange={(secret) => edit({ secret })}>
          Secret
        </Checkbox>
      )}
      {!suggested && (
        <Button variant="quiet" icon={X} label={`Remove ${name || 'the variable'}`} onPress={on.onRemove} />
      )}
      <small id={id} className={`variable-note ${error ? 'error' : 'muted'}`}>
        {error ?? [comment && (visible ? comment : masked(comment)), note].filter(Boolean).join(' · ')}
      </small>
      {expandable && (
        <div className="variable-note">
          <Checkbox checked={!!line.expands} onChange={(expands) => edit({ expands })}>
            Replace $NAME with that variable from the rows above
          </Checkbox>
        </div>
      )}
    </li>
  )
}

interface Props {
  lines: Line[]
  onChange(lines: Line[]): void
  dialect: Dialect
  hint: ReactNode
  /** Omits the heading, in a card that has the same title. */
  untitled?: boolean
  /** The variables that a Compose file uses without a value. Each gets a row. */
  missing?: project.Variable[]
  /** Whether the user's last review has failed. */
  rejected?: boolean
  /** Returns a note about a variable, if there is one. */
  noteOf?(name: string): string | undefined
  /** An error that belongs to no row. */
  error?: string
}

/** The one editor for the variables of an image, a Compose project and a Git source. */
export function VariablesEditor({ dialect, onChange, missing = [], ...props }: Props) {
  const [visible, setVisible] = useState(false)
  const [added, setAdded] = useState<Line>()
  const required = new Map(missing.map(({ name, required }) => [name, required]))
  const current = props.lines.filter((line) => !isVariable(line) || !line.suggested || required.has(line.name))
  const names = new Set(current.map(({ name }) => name))
  const suggestions = missing.flatMap(({ name }) => (names.has(name) ? [] : { name, value: '', suggested: true }))
  const lines = append(current, suggestions)
  const values = byName(lines)
  const errors = nameErrors(lines, dialect)

  const addLines = (pasted: Line[]) => onChange(addPasted(lines, pasted, dialect))
  const paste = (text: string) => {
    const pasted = readLines(text, dialect)
    if (firstError(pasted)) return openDialog(<PasteDialog initial={text} dialect={dialect} add={addLines} />)
    addLines(pasted)
  }
  const addRow = () => {
    const line = { name: '', value: '' }
    setAdded(line)
    onChange(append(lines, [line]))
  }
  const lack = ({ name }: Variable) => {
    if (!required.has(name) || values.get(name)?.value) return undefined
    return required.get(name) ? 'The file requires this variable.' : 'The file uses this variable without a default.'
  }
  const valueError = (line: Variable) => {
    if (line.stored && !line.secret && !line.value) return 'Enter the value, which leaves the Secret.'
    return props.rejected && required.get(line.name) ? lack(line) : undefined
  }
  const row = (line: Line, index: number) => {
    const shared = { visible, onRemove: () => onChange(lines.toSpliced(index, 1)) }
    if (!isVariable(line)) return !isBlank(line) && <RemarkRow key={index} line={line} {...shared} />
    return (
      <VariableRow
        key={index}
        line={line}
        dialect={dialect}
        autoFocus={line === added}
        expandable={dialect === 'compose' && (!!line.expands || hasReferences(line.value, values))}
        nameError={errors.get(line)}
        valueError={valueError(line)}
        note={lack(line) ?? (line.name ? props.noteOf?.(line.name) : undefined)}
        onChange={(changed) => onChange(lines.with(index, changed))}
        onPaste={paste}
        {...shared}
      />
    )
  }
  const hasRows = !lines.every(isBlank)
  return (
    <fieldset className="rows" aria-label="Variables">
      {!props.untitled && <strong>Variables</strong>}
      {hasRows && <ul>{lines.map(row)}</ul>}
      {props.error && errors.size === 0 && (
        <small className="error" role="alert">
          {props.error}
        </small>
      )}
      <div className="row wrap">
        <Button icon={Plus} onPress={addRow}>
          Add a variable
        </Button>
        <Button icon={ClipboardPaste} onPress={() => openDialog(<PasteDialog dialect={dialect} add={addLines} />)}>
          Paste .env
        </Button>
        {hasRows && (
          <Button variant="quiet" icon={visible ? EyeOff : Eye} onPress={() => setVisible(!visible)}>
            {visible ? 'Hide values' : 'Show values'}
          </Button>
        )}
      </div>
      <small className="muted">{props.hint}</small>
    </fieldset>
  )
}
