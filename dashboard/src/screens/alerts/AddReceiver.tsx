import { useState } from 'react'
import { rpc } from '../../api/http'
import { receiverTypes } from '../../api/receiverTypes'
import { Dialog } from '../../ui/Dialog'
import { Checkbox, Field, SelectField, TextArea } from '../../ui/Field'
import { toast } from '../../ui/Toasts'

const types = [
  ['', 'Detect from the URL'],
  ...Object.entries(receiverTypes).map(([type, [name]]) => [type, name] as const),
] as const

export const severities = [
  ['', 'All'],
  ['warning', 'Warning and critical'],
  ['critical', 'Only critical'],
] as const

export function AddReceiver({ type = '', reload }: { type?: string; reload(): void }) {
  const [fields, setFields] = useState({ name: type, type, url: '', severity: '', namespaces: '', ca: '' })
  const [test, setTest] = useState(true)
  const [includeLog, setIncludeLog] = useState(false)
  const bind = (key: keyof typeof fields) => ({
    value: fields[key],
    onChange: (value: string) => setFields({ ...fields, [key]: value }),
  })
  const name = fields.name.trim()
  const url = fields.url.trim()
  const namespaces = fields.namespaces.split(/[\s,]+/).filter(Boolean)
  const run = async () => {
    const request = { ...fields, name, url, namespaces, includeLog, skipTest: !test }
    await rpc('muster.alerts.v1.AlertService/AddReceiver', request)
    toast(test ? `Added ${name}, which has accepted a test message.` : `Added ${name} without a test.`)
    reload()
  }
  const example = receiverTypes[fields.type]?.[1]
  return (
    <Dialog title="Add a receiver" action={{ label: test ? 'Test and add' : 'Add', run, disabled: !name || !url }}>
      <Field
        label="Name"
        placeholder="team-chat"
        hint="Lowercase letters, digits and hyphens."
        autoFocus
        {...bind('name')}
      />
      <SelectField label="Type" options={types} {...bind('type')} />
      <Field
        label="URL"
        inputMode="url"
        hint={example ? `Such as ${example}` : 'Select a type to see an example. The URL is not shown again.'}
        {...bind('url')}
      />
      <details className="disclosure">
        <summary>More options</summary>
        <div className="stack">
          <SelectField label="Severity" options={severities} {...bind('severity')} />
          <Field label="Namespaces" placeholder="All" hint="Separate names with commas." {...bind('namespaces')} />
          <TextArea
            label="CA certificate"
            hint="In PEM, if a private CA signed the receiver's certificate."
            {...bind('ca')}
          />
          <Checkbox checked={includeLog} onChange={setIncludeLog}>
            Include the last log line of a failing container, which may contain secrets
          </Checkbox>
          <Checkbox checked={test} onChange={setTest}>
            Send a test message first
          </Checkbox>
        </div>
      </details>
    </Dialog>
  )
}
