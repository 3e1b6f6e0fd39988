import type { Deployment } from 'kubernetes-types/apps/v1'
import type { Event, Pod, Service } from 'kubernetes-types/core/v1'
import type { Ingress } from 'kubernetes-types/networking/v1'
import { ArrowUpRight, Check, LoaderCircle, Rocket, ScrollText, SearchX, TriangleAlert, X } from 'lucide-react'
import type { view } from '../../api/messages'
import { named, useObject, useObjects } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { useProblems, useTable } from '../../api/views'
import { logsLink, objectLink } from '../../lib/links'
import { setParameters } from '../../lib/url'
import { appearanceOf } from '../../objects/actions'
import { Failure } from '../../objects/Failure'
import { concerns } from '../../objects/Problems'
import { Button, ButtonLink, Command } from '../../ui/Button'
import { Empty, Loaded, Loading, Stale } from '../../ui/States'
import { UndoButton } from '../edit/UndoButton'
import { nameLabel } from './application'
import { type Observed, siteUrl, steps } from './steps'

const icons = { waiting: undefined, running: LoaderCircle, done: Check, failed: X }

const backToForm = () => setParameters({ version: '' })

/** The step has the title, and the footer has the links to the logs and the application. */
function Cause({ problem: { title, actions = [], ...problem } }: { problem: view.Problem }) {
  const repairs = actions.filter((action) => !appearanceOf(action)?.passive)
  return <Failure failure={{ ...problem, actions: repairs }} />
}

function Report({ observed, version }: { observed: Observed; version: string }) {
  const { name = '', namespace = '' } = observed.deployment.metadata ?? {}
  const ref = { resource: 'deployments.apps', namespace, name }
  const all = steps(observed)
  const state = all.find((step) => step.state !== 'done')?.state ?? 'done'
  const objects = [ref, { ...ref, resource: 'ingresses.networking.k8s.io' }]
  const problems = useProblems(namespace).data?.problems ?? []
  const problem =
    state === 'running' ? undefined : problems.find((one) => objects.some((object) => concerns(one, object)))
  const url = siteUrl(observed)
  const Icon = state === 'done' ? Check : state === 'failed' ? TriangleAlert : Rocket
  return (
    <section className="card" aria-label="Progress">
      <div className={`deploy-result ${state}`} role="status">
        <span className="deploy-icon">
          <Icon />
        </span>
        <h2>
          {state === 'done'
            ? `${name} is running`
            : state === 'failed'
              ? `${name} needs attention`
              : `Deploying ${name}`}
        </h2>
        {state !== 'done' ? (
          <p className="muted">The cluster keeps trying, even if you leave this page.</p>
        ) : url ? (
          <a className="deploy-site" href={url} target="_blank" rel="noreferrer">
            {url}
            <ArrowUpRight />
          </a>
        ) : (
          <>
            <p className="muted">Other pods reach it at this address:</p>
            <Command>{`${name}.${namespace}.svc:${observed.service?.spec?.ports?.[0]?.port}`}</Command>
          </>
        )}
      </div>
      <ol className="deploy-chain">
        {all.map(({ title, state, detail }) => {
          const Mark = icons[state]
          return (
            <li key={title} className={state}>
              <span className="deploy-mark" role="img" aria-label={state}>
                {Mark && <Mark className={state === 'running' ? 'spinning' : ''} />}
              </span>
              <div className="grow">
                <strong>{title}</strong>
                {state === 'failed' && problem ? <Cause problem={problem} /> : <p className="muted">{detail}</p>}
              </div>
            </li>
          )
        })}
      </ol>
      {state === 'done' && problem && (
        <div className="card-body">
          <Cause problem={problem} />
        </div>
      )}
      <div className="deploy-footer row wrap">
        <UndoButton namespace={namespace} object={ref} version={version} onDone={backToForm}>
          {state === 'failed' ? 'Undo and edit' : 'Undo'}
        </UndoButton>
        <span className="grow" />
        <ButtonLink href={logsLink(ref)} icon={ScrollText}>
          Logs
        </ButtonLink>
        <ButtonLink href={objectLink(ref)} variant="primary">
          Open application
        </ButtonLink>
      </div>
    </section>
  )
}

/** Follows a new application. Its Deployment was created with the given resourceVersion. */
export function Progress({ namespace, name, version }: { namespace: string; name: string; version: string }) {
  const deployment = useObject<Deployment>({ resource: 'deployments.apps', namespace, name })
  const service = useObject<Service>({ resource: 'services', namespace, name })
  const ingress = useObject<Ingress>({ resource: 'ingresses.networking.k8s.io', namespace, name })
  const pods = useObjects<Pod>('pods', { namespace, labelSelector: `${nameLabel}=${name}` })
  const uid = ingress.data?.metadata?.uid
  const events = useObjects<Event>('events', uid ? { namespace, fieldSelector: `involvedObject.uid=${uid}` } : null)
  // A table reports that the Secret exists without sending its private key to the browser.
  const secret = ingress.data?.spec?.tls?.[0]?.secretName
  const secrets = useTable(secret ? { resource: 'secrets', namespace, fieldSelector: named(secret) } : null)
  const now = useLoad('now', async () => Date.now(), { refresh: 2000 }).data ?? 0
  if ([service, ingress, pods].some(({ data, error }) => data === undefined && !error)) return <Loading />
  const rest = {
    service: service.data,
    ingress: ingress.data,
    pods: pods.data?.filter((pod) => !pod.metadata?.deletionTimestamp) ?? [],
    events: events.data ?? [],
    hasCertificate: !!secrets.data?.total,
    now,
  }
  return (
    <div className="deploy-progress stack">
      <Stale error={deployment.error ? undefined : pods.error} />
      <Loaded remote={deployment}>
        {(deployment) =>
          deployment ? (
            <Report observed={{ deployment, ...rest }} version={version} />
          ) : (
            <Empty
              icon={SearchX}
              title={`${name} does not exist`}
              action={<Button onPress={backToForm}>Back to the form</Button>}
            />
          )
        }
      </Loaded>
    </div>
  )
}
