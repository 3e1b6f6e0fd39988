import { FileCode, GitCompareArrows } from 'lucide-react'
import { useRef, useState } from 'react'
import { flushSync } from 'react-dom'
import { Redirect } from 'wouter'
import { navigate } from 'wouter/use-browser-location'
import { type Ref, useObject } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { configurableResources, configureLink, editLink, objectLink, repairLink } from '../../lib/links'
import { useObjectRef, useParameter } from '../../lib/url'
import { Button, ButtonLink } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { Field, Select, SelectField } from '../../ui/Field'
import { Page } from '../../ui/Page'
import { Failure, Loading, Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { podTemplate, type Workload } from '../applications/workload'
import { useDraft } from '../edit/draft'
import { EditInput, useApplicationToEdit } from '../edit/EditInput'
import { EditReview } from '../edit/EditReview'
import { equal } from '../edit/merge'
import { ownerWarning } from '../edit/objects'
import { DiscardButton } from '../edit/Review'
import { registryOf } from '../registries/config'
import { ContainerVariables } from './ContainerVariables'
import { type Bind, CommandFields, focusFirstError, HttpsFields, LimitFields } from './Fields'
import { references } from './literal'
import { checkValues, completeValues, plan, readValues, type Values } from './plan'
import { LiveDomainStatus } from './project/DomainStatus'
import { RegistryLoginButton } from './RegistryLoginButton'
import { anotherDomain, domainsOf, needsIssuer, type Routing, readSite } from './routing'
import { loadSnapshot, type Snapshot } from './snapshot'
import { containerOf, containersOf, type Target } from './target'
import { otherVariables } from './variables'
import './deploy.css'

interface DomainProps {
  bind: Bind
  routing: Routing | undefined
  values: Values
  onChoose(choice: string): void
}

function DomainFields({ bind, routing, values, onChoose }: DomainProps) {
  if (!routing)
    return <p className="muted">To change the domain, you need permission to list Services and Ingresses.</p>
  const domains = domainsOf(routing)
  const edited = readSite(routing).domain
  const ingress = routing.ingresses.find(({ spec }) => spec?.rules?.some(({ host }) => edited && host === edited))
  const field = (hint: string) => (
    <Field label="Domain" inputMode="url" placeholder="shop.example.com" hint={hint} {...bind('domain')} />
  )
  return (
    <>
      {domains.length === 0 ? (
        <div className="deploy-pair">
          {field('Optional. The hostname at which visitors reach the application.')}
          <Field
            label="Port"
            inputMode="numeric"
            hint="In the container."
            disabled={!values.domain}
            {...bind('port')}
          />
        </div>
      ) : (
        <div className="deploy-halves">
          <SelectField
            label="Domain to edit"
            value={edited || anotherDomain}
            onChange={onChoose}
            options={[...domains.map((domain) => [domain, domain] as const), [anotherDomain, 'Add another domain']]}
          />
          {field(edited ? 'To remove the domain, clear this field.' : `It gets the same paths as ${domains[0]}.`)}
        </div>
      )}
      {ingress && values.domain === edited && <LiveDomainStatus host={edited} ingress={ingress} />}
      <HttpsFields bind={bind} site={values} automatic={needsIssuer(routing, values.domain)} />
    </>
  )
}

function variablesHint(target: Target) {
  const others = otherVariables(target)
  const expanded = new Set(containerOf(target).env?.flatMap(({ value = '' }) => references(value)))
  return [
    others.length > 0 && `Also set, and not shown: ${others.join(', ')}.`,
    expanded.size > 0 && `The existing references keep working: ${[...expanded].join(', ')}.`,
  ]
    .filter(Boolean)
    .join(' ')
}

interface FormProps {
  object: Ref
  snapshot: Snapshot
  typed: Values | undefined
  onChange(typed: Values | undefined): void
  onChooseDomain(choice: string): void
}

function ConfigureForm({ object, snapshot, typed, onChange, onChooseDomain }: FormProps) {
  const { target, routing } = snapshot
  const element = useRef<HTMLFormElement>(null)
  const [visited, setVisited] = useState<string[]>([])
  const stored = readValues(snapshot)
  const current = typed ?? stored
  const values = completeValues(current)
  const errors = checkValues(values, stored, snapshot)
  const change = (fields: Partial<Values>) => {
    const next = { ...current, ...fields }
    onChange(equal(next, stored) ? undefined : next)
  }
  const bind: Bind = (key) => ({
    value: current[key],
    error: visited.includes(key) ? errors[key] : undefined,
    onChange: (value) => change({ [key]: value }),
    onBlur: () => setVisited([...visited, key]),
  })
  const review = () => {
    flushSync(() => setVisited(Object.keys(stored)))
    if (Object.keys(errors).length > 0) return focusFirstError(element.current)
    const { edits, deletions, warnings } = plan(object.resource, snapshot, values)
    const onApplied = () => {
      flushSync(() => onChange(undefined))
      toast(`Updated ${object.name}.`)
      navigate(objectLink(object))
    }
    openDialog(<EditReview edits={() => edits} deletions={deletions} warnings={warnings} onApplied={onApplied} />)
  }
  return (
    <form
      ref={element}
      className="card"
      aria-label="Application"
      noValidate
      onSubmit={(event) => {
        event.preventDefault()
        review()
      }}
    >
      <div className="deploy-fields">
        <Field label="Image" {...bind('image')} />
        <RegistryLoginButton namespace={object.namespace} registry={registryOf(values.image)} />
      </div>
      <div className="deploy-fields">
        <ContainerVariables texts={current} errors={errors} onChange={change} hint={variablesHint(target)} />
      </div>
      {target.workload.kind !== 'CronJob' && (
        <div className="deploy-fields">
          <DomainFields bind={bind} routing={routing} values={values} onChoose={onChooseDomain} />
        </div>
      )}
      <div className="deploy-fields">
        <CommandFields bind={bind} />
        <LimitFields bind={bind} />
      </div>
      <div className="deploy-footer row">
        <span className="muted grow">All other settings stay as they are.</span>
        <Button
          type="submit"
          variant="primary"
          icon={GitCompareArrows}
          disabled={!typed}
          needs={{ verb: 'update', ...object }}
        >
          Review changes
        </Button>
      </div>
    </form>
  )
}

const withDomain = ({ target, routing }: Snapshot, choice: string): Snapshot => ({
  target,
  routing: routing && { ...routing, choice },
})

/** Edits an existing application. The form follows the stored workload until the user changes a field. */
export default function Configure() {
  const object = useObjectRef()
  const known = configurableResources.includes(object.resource)
  const [container, setContainer] = useParameter('container')
  const [domain, setDomain] = useParameter('domain')
  const { ready, draft, setDraft } = useDraft<{ snapshot: Snapshot; typed: Values }>(configureLink(object))
  const { data: live, error } = useObject<Workload>(known ? object : null)
  const application = useApplicationToEdit(object, live)
  const [repair] = useParameter('repair')
  const yamlLink = repair ? repairLink(editLink(object)) : editLink(object)
  const follows = !draft && !application && (live !== undefined || error)
  const key = [object, container, live?.metadata?.uid, live?.metadata?.generation]
  const loaded = useLoad(follows ? key : null, (signal) => loadSnapshot(object, container, signal), {
    keepWhile: [object, container],
  })
  if (!known) return <Redirect to={yamlLink} replace />
  if (application) return <EditInput object={object} application={application} />

  const snapshot = draft?.snapshot ?? (loaded.data && withDomain(loaded.data, domain))
  const workload = snapshot?.target.workload
  const containers = workload ? containersOf(workload).map(({ name }) => name) : []
  const warning = workload && ownerWarning(workload)
  const outdated = draft && live && workload && !equal(podTemplate(live), podTemplate(workload))
  const choose = (name: string) => (draft ? toast('Apply or discard your changes first.', 'error') : setContainer(name))
  const chooseDomain = (choice: string) => {
    if (draft?.snapshot.routing) {
      const { snapshot, typed } = draft
      if (!equal(typed, { ...typed, ...readSite(draft.snapshot.routing) })) {
        return toast('Apply or discard your change of this domain first.', 'error')
      }
      const routing = { ...draft.snapshot.routing, choice }
      setDraft({ snapshot: { ...snapshot, routing }, typed: { ...typed, ...readSite(routing) } })
    }
    setDomain(choice)
  }
  return (
    <Page
      title={`Edit ${object.name}`}
      parents={[
        ['Applications', '/applications'],
        [object.name, objectLink(object)],
      ]}
      description={`In the namespace ${object.namespace}`}
      actions={
        <>
          {draft && <DiscardButton onDiscard={() => setDraft(undefined)} />}
          {snapshot && containers.length > 1 && (
            <Select
              label="Container"
              value={snapshot.target.container}
              onChange={choose}
              options={containers.map((name) => [name, `Container: ${name}`])}
            />
          )}
          <ButtonLink href={yamlLink} icon={FileCode}>
            Edit YAML
          </ButtonLink>
        </>
      }
    >
      {snapshot && ready ? (
        <div className="deploy deploy-edit">
          {warning && <Notice tone="warn">{warning}</Notice>}
          {live === null && <Notice tone="bad">This application has been deleted.</Notice>}
          {outdated && (
            <Notice>This application has changed since you began editing. The review merges both changes.</Notice>
          )}
          <ConfigureForm
            object={object}
            snapshot={snapshot}
            typed={draft?.typed}
            onChange={(typed) => setDraft(typed && { snapshot, typed })}
            onChooseDomain={chooseDomain}
          />
        </div>
      ) : loaded.error ? (
        <Failure error={loaded.error} retry={loaded.reload} />
      ) : (
        <Loading />
      )}
    </Page>
  )
}
