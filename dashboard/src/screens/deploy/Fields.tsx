// The fields that the form has both for a new and for an existing application.
import { Checkbox, Field, TextArea } from '../../ui/Field'
import type { Settings } from './settings'
import type { Site } from './site'

/** Returns the properties that connect a field to the form. */
export type Bind = (key: keyof Settings | keyof Site) => {
  value: string
  error: string | undefined
  onChange(value: string): void
  onBlur(): void
}

export function focusFirstError(form: HTMLFormElement | null) {
  const field = form?.querySelector<HTMLElement>('[aria-invalid=true]')
  field?.focus()
  // The form's footer would cover a field at the bottom of the window.
  field?.scrollIntoView({ block: 'center' })
}

export const CommandFields = ({ bind }: { bind: Bind }) => (
  <div className="deploy-halves">
    <TextArea
      label="Command"
      placeholder="The image's entrypoint"
      hint="Quote words as in a shell. To expand variables, use sh -c '…'."
      {...bind('command')}
    />
    <TextArea
      label="Arguments"
      placeholder={bind('command').value ? 'None' : "The image's arguments"}
      hint="They follow the command."
      {...bind('args')}
    />
  </div>
)

export const LimitFields = ({ bind }: { bind: Bind }) => (
  <div className="deploy-halves">
    <Field label="CPU limit" placeholder="None" hint="Such as 500m or 2." {...bind('cpu')} />
    <Field label="Memory limit" placeholder="None" hint="Such as 512Mi or 2Gi." {...bind('memory')} />
  </div>
)

/** automatic says whether the form would request the certificate. */
export function HttpsFields({ bind, site, automatic }: { bind: Bind; site: Site; automatic: boolean }) {
  if (!site.domain) return null
  const on = site.https === 'yes'
  return (
    <>
      <Checkbox checked={on} onChange={(checked) => bind('https').onChange(checked ? 'yes' : 'no')}>
        Serve HTTPS{automatic && ' with an automatic certificate'}
      </Checkbox>
      {on && automatic && (
        <Field
          label="Issuer"
          placeholder="letsencrypt"
          hint="letsencrypt, letsencrypt-staging, or an ACME issuer of this cluster. You accept its terms of service."
          {...bind('issuer')}
        />
      )}
    </>
  )
}
