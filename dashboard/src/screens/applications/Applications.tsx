import { AppWindow, FileCode, GitBranch, Layers, Plus } from 'lucide-react'
import { query } from '../../api/http'
import { useNamespace } from '../../lib/url'
import { ObjectTable } from '../../objects/ObjectTable'
import { ButtonLink } from '../../ui/Button'
import { Page } from '../../ui/Page'
import { Empty } from '../../ui/States'
import { DeletedApplications } from '../restore/DeletedApplications'

export default function Applications() {
  const namespace = useNamespace()
  const deploy = (text: string) => (
    <ButtonLink href={`/deploy${query({ ns: namespace })}`} variant="primary" icon={Plus}>
      {text}
    </ButtonLink>
  )
  const create = (
    <ButtonLink href={`/create${query({ ns: namespace })}`} icon={FileCode}>
      Create from YAML
    </ButtonLink>
  )
  const empty = (
    <Empty
      icon={AppWindow}
      title={namespace ? `No applications in ${namespace}` : 'No applications yet'}
      action={
        <>
          {deploy('Deploy an image')}
          <ButtonLink href={`/deploy${query({ ns: namespace, mode: 'compose' })}`} icon={Layers}>
            Deploy a Compose file
          </ButtonLink>
          <ButtonLink href={`/deploy${query({ ns: namespace, mode: 'git' })}`} icon={GitBranch}>
            Deploy a Git repository
          </ButtonLink>
          {create}
        </>
      }
    >
      Compose projects, Git sources, Helm releases and other workloads appear here.
    </Empty>
  )
  return (
    <Page
      title="Applications"
      description={`Projects and workloads in ${namespace ? `the namespace ${namespace}` : 'all namespaces'}`}
      actions={deploy('Deploy')}
      fill
    >
      <ObjectTable resource="applications" noun="applications" namespace={namespace} empty={empty} />
      <DeletedApplications namespace={namespace} />
    </Page>
  )
}
