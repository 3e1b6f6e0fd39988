import { useState } from 'react'
import { Link } from 'wouter'
import { query } from '../../api/http'
import type { Permission } from '../../api/permissions'
import { count } from '../../lib/format'
import { useNamespaces } from '../../shell/NamespacePicker'
import { closeDialog, Dialog, openDialog } from '../../ui/Dialog'
import { Field } from '../../ui/Field'
import { Notice } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { isRegistry, normalize } from './config'
import { type Place, saveLogin, sharedSecret } from './logins'

/** The permission for a button that opens RegistryLoginDialog. */
export const storingLogins = (namespace: string): Permission => ({ verb: 'create', resource: 'secrets', namespace })

const Unaffected = ({ namespace, secret, pods }: Place & { pods: string[] }) => (
  <Dialog title="The login is saved">
    <Notice tone="warn">
      {count(pods.length, 'waiting pod')} cannot use the login: {pods.slice(0, 3).join(', ')}
      {pods.length > 3 && ' and others'}.
    </Notice>
    <p>
      A pod gets its logins when it is created, so deploy such a pod again. If its manifest has{' '}
      <code>imagePullSecrets</code>, add <code>{secret}</code> to that list, or replace the login in the listed Secret
      under{' '}
      <Link className="link" href={`/registries${query({ ns: namespace })}`} onClick={closeDialog}>
        Registry logins
      </Link>
      .
    </p>
  </Dialog>
)

interface Props extends Partial<Place> {
  /** A host, such as the result of registryOf(image). */
  registry?: string
  /** The user name of the login that is being replaced. */
  username?: string
  onSaved?(): void
}

/** Stores a login for the pods of a namespace, which need not exist yet. Without a namespace, the user enters one. */
export function RegistryLoginDialog({ secret, namespaceLabels, onSaved, ...given }: Props) {
  const [fields, setFields] = useState({
    namespace: given.namespace ?? '',
    registry: given.registry ?? '',
    username: given.username ?? '',
    password: '',
  })
  const bind = (key: keyof typeof fields) => ({
    value: fields[key],
    onChange: (value: string) => setFields({ ...fields, [key]: value }),
  })
  const namespace = fields.namespace.trim()
  const registry = normalize(fields.registry)
  const username = fields.username.trim()
  const password = fields.password.trim()
  const names = useNamespaces().data?.names
  const creation = namespace && names && !names.includes(namespace) && 'This namespace will be created.'
  const [visited, setVisited] = useState(false)
  const mistake = !isRegistry(registry) && 'Enter a hostname, such as ghcr.io or registry.example.com:5000.'
  const run = async () => {
    const place = { namespace, secret: secret ?? sharedSecret, namespaceLabels }
    const { replaced, unaffected } = await saveLogin(place, { registry, username, password })
    onSaved?.()
    if (unaffected.length > 0) return openDialog(<Unaffected {...place} pods={unaffected} />)
    toast(`Saved the login for ${registry}.${replaced ? ` Retrying ${count(replaced, 'waiting pod')}.` : ''}`)
  }
  return (
    <Dialog
      title={secret ? `Replace the login for ${given.registry}` : 'Add a registry login'}
      action={{ label: 'Save', run, disabled: !namespace || !!mistake || !username || !password }}
    >
      {!secret && (
        <>
          <p className="muted">
            Applications in {given.namespace ? <strong>{namespace}</strong> : 'the namespace'} use the login to pull
            private images. {given.namespace && creation}
          </p>
          {!given.namespace && <Field label="Namespace" autoFocus hint={creation} {...bind('namespace')} />}
          <Field
            label="Registry"
            placeholder="ghcr.io"
            inputMode="url"
            hint="For Docker Hub, enter docker.io."
            error={(visited && mistake) || undefined}
            autoFocus={!!given.namespace && !given.registry}
            onBlur={() => setVisited(fields.registry !== '')}
            {...bind('registry')}
          />
        </>
      )}
      <Field label="User name" autoFocus={!!given.namespace && !!given.registry} {...bind('username')} />
      <Field
        label="Password or token"
        type="password"
        hint="Prefer a token that can only pull. Anyone who can read the namespace’s Secrets can read it."
        {...bind('password')}
      />
    </Dialog>
  )
}
