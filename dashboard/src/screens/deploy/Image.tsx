import { ChevronRight } from 'lucide-react'
import { useRef, useState } from 'react'
import { flushSync } from 'react-dom'
import { useSearch } from 'wouter'
import { toApiError } from '../../api/errors'
import { useObject, useObjects } from '../../api/objects'
import { useAllowed } from '../../api/permissions'
import { setParameters, useParameter } from '../../lib/url'
import { Button } from '../../ui/Button'
import { Checkbox, Field } from '../../ui/Field'
import { Loading, Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { apply } from '../edit/apply'
import { useTargetNamespace } from '../edit/namespace'
import { registryOf } from '../registries/config'
import { check, complete, type Form, fieldNames, manifests } from './application'
import { ContainerVariables } from './ContainerVariables'
import { CommandFields, focusFirstError, HttpsFields, LimitFields } from './Fields'
import { Preview } from './Preview'
import { Progress } from './Progress'
import { RegistryLoginButton } from './RegistryLoginButton'
import { privateNames } from './settings'

const example = { image: 'jwilder/whoami', port: '8000' }
const folded = ['namespace', 'replicas', 'issuer', 'cpu', 'memory', 'command', 'args'] as const

/** The fields that are not in the URL. */
type Private = Partial<Form>

const isPrivate = (key: string) => privateNames.some((name) => name === key)

function DeployForm({ typed, form, setPrivate }: { typed: Form; form: Form; setPrivate(fields: Private): void }) {
  const { name, namespace, domain, volume } = form
  const element = useRef<HTMLFormElement>(null)
  const [visited, setVisited] = useState<readonly string[]>(fieldNames.filter((field) => typed[field]))
  const [open, setOpen] = useState(folded.some((field) => typed[field]))
  const [pending, setPending] = useState(false)
  const [failure, setFailure] = useState('')

  const errors = check(form)
  const named = name && !errors.name && !errors.namespace
  const existing = useObject(named ? { resource: 'deployments.apps', namespace, name } : null).data
  if (existing && !pending) errors.name = `${name} already exists in ${namespace}. Choose another name.`
  const namespaces = useObjects('namespaces', useAllowed({ verb: 'watch', resource: 'namespaces' }) ? {} : null).data
  const newNamespace = !!namespaces?.every(({ metadata }) => metadata?.name !== namespace)
  const objects = manifests(form, newNamespace)

  const field = (key: keyof Form) => ({
    value: typed[key],
    error: visited.includes(key) || (key === 'name' && existing) ? errors[key] : undefined,
    onChange: (value: string) => (isPrivate(key) ? setPrivate : setParameters)({ [key]: value }),
    onBlur: () => typed[key] && setVisited([...visited, key]),
  })
  const checkbox = (key: keyof Form) => ({
    checked: form[key] === 'yes',
    onChange: (checked: boolean) => setParameters({ [key]: checked ? 'yes' : 'no' }),
  })
  const submit = async () => {
    if (pending) return
    flushSync(() => {
      setFailure('')
      setVisited(fieldNames)
      if (folded.some((key) => errors[key])) setOpen(true)
    })
    if (Object.keys(errors).length > 0) return focusFirstError(element.current)
    setPending(true)
    try {
      const { changes, warnings } = await apply(objects, { createOnly: true })
      for (const warning of warnings) toast(warning, 'error')
      const version = changes.find(({ after }) => after.kind === 'Deployment')?.after.metadata?.resourceVersion ?? ''
      setParameters({ version, ns: namespace }, { replace: false })
    } catch (error) {
      setFailure(toApiError(error).message)
      setPending(false)
    }
  }
  const domainHint =
    domain && form.https === 'yes'
      ? `Uses ${form.issuer === 'letsencrypt' ? "Let's Encrypt" : form.issuer} for HTTPS. Deploying accepts its terms of service.`
      : 'Optional. The hostname at which visitors reach the application.'

  return (
    <div className="deploy">
      <form
        ref={element}
        className="card"
        aria-label="Application"
        noValidate
        onSubmit={(event) => {
          event.preventDefault()
          submit()
        }}
      >
        <div className="deploy-fields">
          <div className="deploy-pair">
            <Field
              label="Image"
              placeholder="nginx:1.29"
              hint={
                <>
                  From any registry. To try it out, use{' '}
                  <button type="button" className="deploy-example" onClick={() => setParameters(example)}>
                    {example.image}
                  </button>
                  .
                </>
              }
              {...field('image')}
            />
            <Field
              label="Port"
              inputMode="numeric"
              placeholder={form.port}
              hint="In the container."
              {...field('port')}
            />
          </div>
          <Field label="Name" placeholder={name || 'Derived from the image'} {...field('name')} />
        </div>
        <div className="deploy-fields">
          <Field label="Domain" inputMode="url" placeholder="shop.example.com" hint={domainHint} {...field('domain')} />
          {!domain && <Checkbox {...checkbox('nodePort')}>Without a domain, expose the port as a NodePort</Checkbox>}
          <div className="deploy-pair">
            <Field
              label="Volume"
              placeholder="/data"
              hint="Optional. The mount path of a persistent volume."
              {...field('volume')}
            />
            <Field label="Size in GiB" inputMode="numeric" placeholder="1" disabled={!volume} {...field('size')} />
          </div>
        </div>
        <div className="deploy-fields">
          <ContainerVariables texts={typed} errors={errors} onChange={setPrivate} />
        </div>
        <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
          <summary className="row">
            <ChevronRight />
            <strong>More options</strong>
            <span className="muted truncate">Namespace, command, limits, registry login</span>
          </summary>
          <div className="deploy-fields">
            <div className="deploy-pair">
              <Field
                label="Namespace"
                placeholder={namespace}
                hint={newNamespace && 'This namespace will be created.'}
                {...field('namespace')}
              />
              <Field
                label="Replicas"
                inputMode="numeric"
                placeholder="1"
                {...field('replicas')}
                {...(volume && { value: '1', disabled: true, hint: 'With a volume.' })}
              />
            </div>
            <CommandFields bind={field} />
            <LimitFields bind={field} />
            <RegistryLoginButton
              namespace={errors.namespace ? undefined : namespace}
              registry={registryOf(form.image)}
            />
            <HttpsFields bind={field} site={form} automatic />
          </div>
        </details>
        {failure && <Notice tone="bad">{failure}</Notice>}
        <div className="deploy-footer row">
          <span className="muted grow">
            Creates {objects.length} objects in <strong>{namespace}</strong>, in one transaction.
          </span>
          <Button
            type="submit"
            variant="primary"
            pending={pending}
            needs={errors.namespace ? undefined : { verb: 'create', resource: 'deployments.apps', namespace }}
          >
            Deploy
          </Button>
        </div>
      </form>
      <Preview form={form} objects={objects} />
    </div>
  )
}

/** Takes an image to a running site. The fields are in the URL, except those that may hold passwords. */
export function DeployImage() {
  useSearch()
  const parameters = new URLSearchParams(location.search)
  const { namespace: ns, known } = useTargetNamespace()
  const [version] = useParameter('version')
  const [entered, setEntered] = useState<Private>({})
  const typed = Object.fromEntries(
    fieldNames.map((name) => [name, (isPrivate(name) ? entered[name] : parameters.get(name)) ?? '']),
  ) as Form
  const form = complete(typed, ns)
  if (!known) return <Loading />
  if (version) return <Progress namespace={form.namespace} name={form.name} version={version} />
  return <DeployForm typed={typed} form={form} setPrivate={(fields) => setEntered((old) => ({ ...old, ...fields }))} />
}
