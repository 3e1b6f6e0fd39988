import { type ReactNode, useEffect, useRef, useState } from 'react'
import { toApiError } from '../../api/errors'
import type { backup } from '../../api/messages'
import { Button } from '../../ui/Button'
import { Checkbox, Field, Segmented, SelectField, TextArea } from '../../ui/Field'
import { Notice } from '../../ui/States'
import { configure } from './configure'
import { type Form, type Rejection, rejectionOf } from './destination'

const kinds = [
  ['s3', 'S3 bucket'],
  ['directory', 'Directory'],
] as const

const addressings = [
  ['auto', 'Automatic'],
  ['path', 'Path'],
  ['virtual-host', 'Virtual host'],
] as const

interface FieldsProps {
  form: Form
  change(fields: Partial<Form>): void
  errorOf(field: string): string | undefined
}

function BucketFields({ form, change, errorOf }: FieldsProps) {
  const [open, setOpen] = useState(false)
  const bind = (key: Exclude<keyof Form, 'credentialChain'>, field: string = key) => ({
    value: form[key],
    onChange: (value: string) => change({ [key]: value }),
    error: errorOf(field),
  })
  return (
    <>
      <Field
        label="Bucket"
        placeholder="backups/prod"
        hint="The bucket must exist. You can add a prefix after a slash."
        {...bind('bucket', 'location')}
      />
      <div className="columns">
        <Field
          label="Endpoint"
          inputMode="url"
          placeholder="https://s3.example.com"
          hint="For AWS, enter only the region."
          {...bind('endpoint')}
        />
        <Field label="Region" placeholder="eu-central-1" hint="Optional with an endpoint." {...bind('region')} />
      </div>
      {!form.credentialChain && (
        <div className="columns">
          <Field
            label="Access key"
            hint="It must allow list, put, get and delete."
            {...bind('accessKey', 'credentials')}
          />
          <Field label="Secret key" type="password" hint="It is not shown again." {...bind('secretKey')} />
        </div>
      )}
      <details
        className="disclosure"
        open={open || !!errorOf('ca')}
        onToggle={(event) => setOpen(event.currentTarget.open)}
      >
        <summary>More options</summary>
        <div className="stack">
          <TextArea
            label="CA certificate"
            hint="In PEM, if a private CA signed the endpoint’s certificate."
            {...bind('ca')}
          />
          <SelectField label="Addressing" options={addressings} {...bind('addressing')} />
          <Checkbox checked={form.credentialChain} onChange={(credentialChain) => change({ credentialChain })}>
            Use the servers’ AWS credentials, such as an IAM role, instead of keys
          </Checkbox>
        </div>
      </details>
    </>
  )
}

/** The fields of a Destination that have a place for an error. */
function visibleFields({ kind, credentialChain }: Form) {
  if (kind === 'directory') return ['location']
  return ['location', 'endpoint', 'region', 'ca', ...(credentialChain ? [] : ['credentials'])]
}

interface Props {
  initial: Form
  cancel: ReactNode
  onTested(form: Form, result: backup.ConfigureResponse): void
}

/** Has the servers test a destination, and stores nothing. */
export function DestinationForm({ initial, cancel, onTested }: Props) {
  const [form, setForm] = useState(initial)
  const [pending, setPending] = useState(false)
  const [rejection, setRejection] = useState<Rejection>()
  const element = useRef<HTMLFormElement>(null)
  useEffect(() => {
    if (rejection) element.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus()
  }, [rejection])
  const change = (fields: Partial<Form>) => {
    setForm({ ...form, ...fields })
    setRejection(undefined)
  }
  const errorOf = (field: string) => (rejection?.field === field ? rejection.message : undefined)
  const test = async () => {
    if (pending) return
    setPending(true)
    setRejection(undefined)
    try {
      onTested(form, await configure(form, { dryRun: true }))
    } catch (error) {
      setRejection(rejectionOf(toApiError(error)))
    }
    setPending(false)
  }
  return (
    <form
      ref={element}
      className="stack"
      noValidate
      onSubmit={(event) => {
        event.preventDefault()
        test()
      }}
    >
      <div className="row">
        <Segmented
          label="Kind of destination"
          options={kinds}
          value={form.kind}
          onChange={(kind) => change({ kind })}
        />
      </div>
      {form.kind === 's3' ? (
        <BucketFields form={form} change={change} errorOf={errorOf} />
      ) : (
        <Field
          label="Directory"
          placeholder="/mnt/backups"
          hint="A network share that is mounted on every server."
          value={form.directory}
          onChange={(directory) => change({ directory })}
          error={errorOf('location')}
        />
      )}
      {rejection && !visibleFields(form).includes(rejection.field) && <Notice tone="bad">{rejection.message}</Notice>}
      <div className="row wrap">
        <Button type="submit" variant="primary" pending={pending}>
          Test the destination
        </Button>
        {cancel}
      </div>
    </form>
  )
}
