import type { Secret } from 'kubernetes-types/core/v1'
import { KeyRound, Plus } from 'lucide-react'
import { Link } from 'wouter'
import { listObjects } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { useScopes } from '../../api/scopes'
import { detailsLink } from '../../lib/links'
import { useNamespace } from '../../lib/url'
import { Button } from '../../ui/Button'
import { Dialog, openDialog } from '../../ui/Dialog'
import { Card, Page, SimpleTable } from '../../ui/Page'
import { Empty, Loaded } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { loginsIn, secretType } from './config'
import { type Place, removeLogin, sharedSecret } from './logins'
import { RegistryLoginDialog, storingLogins } from './RegistryLoginDialog'
import './registries.css'

type Login = Place & { registry: string; username: string }

async function listLogins(scopes: string[], signal: AbortSignal): Promise<Login[]> {
  const fieldSelector = `type=${secretType}`
  const lists = scopes.map((namespace) => listObjects<Secret>('secrets', { namespace, fieldSelector }, signal))
  const secrets = (await Promise.all(lists)).flat()
  return secrets.flatMap((secret) => {
    const { namespace = '', name = '' } = secret.metadata ?? {}
    return loginsIn(secret).map((login) => ({ ...login, namespace, secret: name }))
  })
}

function Actions({ login, reload }: { login: Login; reload(): void }) {
  const { namespace, registry, secret } = login
  const needs = { verb: 'update', resource: 'secrets', namespace, name: secret }
  const run = async () => {
    await removeLogin(login, registry)
    toast(`Removed the login for ${registry}.`)
    reload()
  }
  const removal = (
    <Dialog title={`Remove the login for ${registry}?`} action={{ label: 'Remove', danger: true, run }}>
      <p>Running pods keep running, but new pods in {namespace} may be unable to pull their private images.</p>
    </Dialog>
  )
  return (
    <div className="row registry-actions">
      <Button needs={needs} onPress={() => openDialog(<RegistryLoginDialog {...login} onSaved={reload} />)}>
        Replace
      </Button>
      <Button variant="quiet" needs={needs} onPress={() => openDialog(removal)}>
        Remove
      </Button>
    </div>
  )
}

const Registry = ({ registry, username }: Login) => (
  <div className="registry-name">
    <strong>{registry}</strong>
    <span className="muted">{username}</span>
  </div>
)

const Users = ({ namespace, secret }: Login) => (
  <div className="registry-name">
    {namespace}
    {secret !== sharedSecret && (
      <span className="muted">
        Pods that use{' '}
        <Link className="link" href={detailsLink({ resource: 'secrets', namespace, name: secret })}>
          {secret}
        </Link>
      </span>
    )}
  </div>
)

export default function Registries() {
  const namespace = useNamespace()
  const scopes = useScopes('secrets', namespace)
  const key = scopes.data ? ['registry logins', scopes.data] : null
  const remote = useLoad(key, (signal) => listLogins(scopes.data ?? [], signal), { refresh: 10_000 })
  const only = scopes.data?.length === 1 ? scopes.data[0] : undefined
  const add = (
    <Button
      variant="primary"
      icon={Plus}
      disabled={!scopes.data}
      needs={only === undefined ? undefined : storingLogins(only)}
      onPress={() => openDialog(<RegistryLoginDialog namespace={only} onSaved={remote.reload} />)}
    >
      Add a login
    </Button>
  )
  return (
    <Page title="Registry logins" description="The credentials with which pods pull private images" actions={add}>
      <Card flush>
        <Loaded remote={scopes.data ? remote : { ...scopes, data: undefined }}>
          {(logins) =>
            logins.length === 0 ? (
              <Empty icon={KeyRound} title="No registry logins">
                Public images need none. A login applies to the applications in one namespace.
              </Empty>
            ) : (
              <SimpleTable
                label="Registry logins"
                rows={logins}
                rowKey={({ namespace, secret, registry }) => `${namespace} ${secret} ${registry}`}
                columns={[
                  ['Registry and user', (login) => <Registry {...login} />],
                  ['Namespace', (login) => <Users {...login} />],
                  ['', (login) => <Actions login={login} reload={remote.reload} />],
                ]}
              />
            )
          }
        </Loaded>
      </Card>
    </Page>
  )
}
