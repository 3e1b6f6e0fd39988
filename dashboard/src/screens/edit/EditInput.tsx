import { Braces, FolderGit2, Globe, Pencil, Wrench } from 'lucide-react'
import { Redirect, useLocation } from 'wouter'
import type { view } from '../../api/messages'
import type { KubeObject, Ref } from '../../api/objects'
import { useRpc } from '../../api/remote'
import { useProject } from '../../api/views'
import { objectLink, repairLink, updateLink, workloadKinds } from '../../lib/links'
import { useParameter } from '../../lib/url'
import { applicationOf } from '../../objects/application'
import { ButtonLink } from '../../ui/Button'
import { Card, Facts, Page } from '../../ui/Page'
import { Loading } from '../../ui/States'
import './input.css'

/** Returns the application in whose input a workload is edited, unless the user has chosen an emergency repair. */
export function useApplicationToEdit({ resource }: Ref, object: KubeObject | null | undefined) {
  const [repair] = useParameter('repair')
  return object && !repair && Object.hasOwn(workloadKinds, resource) ? applicationOf(object) : undefined
}

interface RepositoryProps {
  application: Required<Ref>
  source: view.Reference
  git?: view.GitSource
  path?: string
}

function InRepository({ application, source, git, path }: RepositoryProps) {
  const isCompose = application.resource === 'compose'
  return (
    <Card title="Change the repository">
      <div className="stack">
        <p>
          The Git source <strong>{source.name}</strong> deploys this workload. Commit your change, and the source
          deploys it as a new revision.{isCompose && ' Variables and domains need no commit.'}
        </p>
        <Facts
          facts={[
            ['Repository', git?.url || `Ask an administrator of the namespace ${source.namespace}.`],
            ['Follows', git && (git.ref || 'The default branch')],
            ['Directory', path === '.' ? 'Repository root' : path],
          ]}
        />
        {git && (
          <div className="row wrap">
            {isCompose && (
              <>
                <ButtonLink icon={Braces} href={`${objectLink(application)}?tab=variables`}>
                  Variables
                </ButtonLink>
                <ButtonLink icon={Globe} href={`${objectLink(application)}?tab=domains`}>
                  Domains
                </ButtonLink>
              </>
            )}
            <ButtonLink icon={FolderGit2} href={objectLink(source)}>
              Open the Git source
            </ButtonLink>
          </div>
        )}
      </div>
    </Card>
  )
}

const InComposeFile = ({ project }: { project: Required<Ref> }) => (
  <Card title="Change the Compose file">
    <div className="stack">
      <p>
        This workload is a service of the Compose project <strong>{project.name}</strong>, whose current file the
        dashboard does not have. Change the file, and run <code>muster compose up</code> in its directory.
      </p>
      <p>To manage the project in the dashboard instead, select Update, and paste the file.</p>
      <div className="row">
        <ButtonLink
          icon={Pencil}
          href={updateLink(project)}
          needs={{ verb: 'get', resource: 'secrets', namespace: project.namespace }}
        >
          Update
        </ButtonLink>
      </div>
    </div>
  </Card>
)

/** known is false if the user cannot see who owns the manifests. */
const InManifests = ({ inventory, known }: { inventory: Required<Ref>; known: boolean }) => (
  <Card title="Change the manifests">
    <p>
      This workload belongs to the application <strong>{inventory.name}</strong> in the namespace {inventory.namespace}.
      Change its manifests, and run <code>muster apply</code> again
      {known ? '.' : ', or commit them if a Git source deploys them.'}
    </p>
  </Card>
)

/** Finds who has an application's input. The owner is undefined until that is known, and empty if it stays unknown. */
function useOwner(application: Required<Ref>) {
  const { data, error } = useProject(application)
  const { resource, namespace, name } = application
  const recorded = data?.git ? 'Git' : data?.record?.owner
  // A project of an earlier version has no record.
  const asks = !!data && !recorded && resource === 'compose'
  const request = { kind: 'KIND_COMPOSE', namespace, name } as const
  const input = useRpc('muster.project.v1.ProjectService/GetInput', asks ? request : null)
  const loading = asks ? !input.data && !input.error : !data && !error
  const stored = input.data?.compose && !input.data.superseded ? 'Dashboard' : ''
  return { owner: loading ? undefined : recorded || stored, git: data?.git, record: data?.record }
}

/** Takes the place of a workload's editors, and leads to the input from which its application is deployed. */
export function EditInput({ object, application }: { object: Ref; application: Required<Ref> }) {
  const [editor] = useLocation()
  const { owner, git, record } = useOwner(application)
  if (owner === 'Dashboard' && application.resource === 'compose') {
    return <Redirect to={updateLink(application, object)} replace />
  }
  const source = git?.source ?? record?.source
  const advice = source ? (
    <InRepository application={application} source={source} git={git} path={git?.targets[0]?.path ?? record?.path} />
  ) : application.resource === 'compose' ? (
    <InComposeFile project={application} />
  ) : (
    <InManifests inventory={application} known={!!owner} />
  )
  return (
    <Page
      title={`Edit ${object.name}`}
      parents={[
        ['Applications', '/applications'],
        [object.name, objectLink(object)],
      ]}
      description={`In the namespace ${object.namespace}`}
    >
      {owner === undefined ? (
        <Loading />
      ) : (
        <div className="edit-input stack">
          {advice}
          <Card title="Emergency repair">
            <div className="stack">
              <p>
                You can also edit the object itself. That change is drift: it creates no revision, and the next
                deployment resets it.
              </p>
              <div className="row">
                <ButtonLink icon={Wrench} href={repairLink(editor)} needs={{ verb: 'update', ...object }}>
                  Edit the object anyway
                </ButtonLink>
              </div>
            </div>
          </Card>
        </div>
      )}
    </Page>
  )
}
