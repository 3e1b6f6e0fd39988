import { Plus, X } from 'lucide-react'
import { useId, useState } from 'react'
import { Button } from '../../../ui/Button'
import { Field } from '../../../ui/Field'
import { hostnameOf } from '../site'
import { checkDomains, type Domain, forService, newDomain, portsOf, type ServiceChoice } from './domains'
import '../rows.css'

export const domainHint = "A public domain gets HTTPS from Let's Encrypt, and you accept its terms of service."

interface ChoiceProps {
  label: string
  value: string
  options: string[]
  error?: string
  onChange(value: string): void
}

/** A choice that can still be open, and that keeps a value which is no longer among its options. */
function Choice({ label, value, options, error, onChange }: ChoiceProps) {
  const id = useId()
  return (
    <div className="field">
      <span className="label" aria-hidden>
        {label}
      </span>
      <select
        className="input"
        aria-label={label}
        aria-invalid={!!error}
        aria-describedby={id}
        value={value}
        onChange={(event) => onChange(event.target.value)}
      >
        {(options.includes(value) ? options : [value, ...options]).map((option) => (
          <option key={option} value={option}>
            {option || 'Choose…'}
          </option>
        ))}
      </select>
      <small id={id} className="error">
        {error}
      </small>
    </div>
  )
}

interface Props {
  domain: Domain
  /** If no service is known, the user types its name. */
  services: ServiceChoice[]
  errors: Partial<Domain>
  autoFocus?: boolean
  onChange(domain: Domain): void
}

function PortField({ domain, services, errors, onChange }: Props) {
  const ports = portsOf(domain, services)
  const field = { label: 'Port', error: errors.port, onChange: (port: string) => onChange({ ...domain, port }) }
  const isOnlyPort = ports?.length === 1 && ['', ports[0]].includes(domain.port)
  if (isOnlyPort || (services.length > 0 && !domain.service)) return null
  if (ports?.length)
    return <Choice value={domain.port || (ports.includes('80') ? '80' : '')} options={ports} {...field} />
  return (
    <Field
      inputMode="numeric"
      placeholder={ports ? '' : 'Automatic'}
      hint="In the container."
      value={domain.port}
      {...field}
    />
  )
}

/** The fields of one domain, for an element with the class domain. */
export function DomainFields(props: Props) {
  const { domain, services, errors, autoFocus, onChange } = props
  const service = { label: 'Service', value: domain.service, error: errors.service }
  const choose = (name: string) =>
    onChange(forService(domain.host, services.find((service) => service.name === name) ?? { name }))
  return (
    <>
      <Field
        label="Hostname"
        inputMode="url"
        placeholder="shop.example.com"
        autoFocus={autoFocus}
        value={domain.host}
        error={errors.host}
        onChange={(host) => onChange({ ...domain, host })}
        onBlur={() => domain.host !== hostnameOf(domain.host) && onChange({ ...domain, host: hostnameOf(domain.host) })}
      />
      {services.length > 0 ? (
        <Choice options={services.map(({ name }) => name)} onChange={choose} {...service} />
      ) : (
        <Field placeholder="web" onChange={(service) => onChange({ ...domain, service })} {...service} />
      )}
      <PortField {...props} />
    </>
  )
}

interface EditorProps {
  domains: Domain[]
  services: ServiceChoice[]
  /** Whether the user has tried to submit the form. */
  checked: boolean
  onChange(domains: Domain[]): void
}

export function DomainsEditor({ domains, services, checked, onChange }: EditorProps) {
  const [added, setAdded] = useState<Domain>()
  const errors = checked ? checkDomains(domains, services) : []
  const add = () => {
    const domain = newDomain(services)
    setAdded(domain)
    onChange([...domains, domain])
  }
  return (
    <fieldset className="rows" aria-label="Domains">
      <strong>Domains</strong>
      {domains.length > 0 && (
        <ul>
          {domains.map((domain, index) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: the hostname changes while the user types.
            <li key={index} className="domain">
              <DomainFields
                domain={domain}
                services={services}
                errors={errors[index] ?? {}}
                autoFocus={domain === added}
                onChange={(changed) => onChange(domains.with(index, changed))}
              />
              <Button
                variant="quiet"
                icon={X}
                label={`Remove ${domain.host || 'the domain'}`}
                onPress={() => onChange(domains.toSpliced(index, 1))}
              />
            </li>
          ))}
        </ul>
      )}
      <div className="row">
        <Button icon={Plus} onPress={add}>
          Add a domain
        </Button>
      </div>
      <small className="muted">{domainHint}</small>
    </fieldset>
  )
}
