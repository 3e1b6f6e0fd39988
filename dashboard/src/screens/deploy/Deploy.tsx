import { FileCode } from 'lucide-react'
import { lazy, Suspense } from 'react'
import { Link } from 'wouter'
import { query } from '../../api/http'
import { useRpc } from '../../api/remote'
import { configureLink, objectLink, repairLink } from '../../lib/links'
import { useNamespace, useParameter } from '../../lib/url'
import { ButtonLink } from '../../ui/Button'
import { Segmented } from '../../ui/Field'
import { Page } from '../../ui/Page'
import { Loaded, Loading, Notice } from '../../ui/States'
import { DeployImage } from './Image'
import './deploy.css'

const modes = {
  image: { Form: DeployImage, description: 'Run a container image, and route a domain to it' },
  compose: { Form: lazy(() => import('./project/Compose')), description: 'Run the services of a Docker Compose file' },
  git: { Form: lazy(() => import('./project/Git')), description: 'Deploy each commit of a Git repository' },
}

const options = [
  ['image', 'Image'],
  ['compose', 'Compose'],
  ['git', 'Git'],
] as const

/** Explains why the Edit of a workload has led to the form of its project. */
function FromWorkload({ namespace }: { namespace: string }) {
  const [resource, name] = useParameter('from')[0].split('/')
  if (!resource || !name) return null
  return (
    <Notice>
      To change <strong>{name}</strong>, change its service in this file, or the project's variables and domains. For an
      emergency repair, you can{' '}
      <Link className="deploy-example" href={repairLink(configureLink({ resource, namespace, name }))}>
        edit the object anyway
      </Link>
      . That change is drift, and the next deployment resets it.
    </Notice>
  )
}

/** The form of an existing project, which starts from the input that the cluster has stored. */
function Update({ mode }: { mode: 'compose' | 'git' }) {
  const [namespace] = useParameter('namespace')
  const [name] = useParameter('name')
  const kind = mode === 'git' ? 'KIND_GIT' : 'KIND_COMPOSE'
  const input = useRpc('muster.project.v1.ProjectService/GetInput', { kind, namespace, name })
  const { Form } = modes[mode]
  return (
    <Page
      title={`Update ${name}`}
      description={`${mode === 'git' ? 'Git source' : 'Compose project'} in ${namespace}`}
      parents={[
        ['Applications', '/applications'],
        [name, objectLink({ resource: mode, namespace, name })],
      ]}
    >
      <FromWorkload namespace={namespace} />
      <Suspense fallback={<Loading />}>
        <Loaded remote={input}>
          {(stored) => <Form existing={{ namespace, name, stored: { ...stored, name: stored.name || name } }} />}
        </Loaded>
      </Suspense>
    </Page>
  )
}

export default function Deploy() {
  const ns = useNamespace()
  const [parameter, setMode] = useParameter('mode', 'image')
  const [update] = useParameter('update')
  const [version] = useParameter('version')
  const mode = parameter === 'compose' || parameter === 'git' ? parameter : 'image'
  const { Form, description } = modes[mode]
  return (
    <div className="deploy-page">
      {update && mode !== 'image' ? (
        <Update mode={mode} />
      ) : (
        <Page
          title="Deploy an application"
          description={description}
          actions={
            !version && (
              <ButtonLink href={`/create${query({ ns })}`} icon={FileCode}>
                Create from YAML
              </ButtonLink>
            )
          }
        >
          {!version && (
            <div className="row">
              <Segmented label="Deploy from" value={mode} onChange={setMode} options={options} />
            </div>
          )}
          <Suspense fallback={<Loading />}>
            <Form />
          </Suspense>
        </Page>
      )}
    </div>
  )
}
