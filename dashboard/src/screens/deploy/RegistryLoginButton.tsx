import { KeyRound } from 'lucide-react'
import type { ComponentProps } from 'react'
import { Button } from '../../ui/Button'
import { openDialog } from '../../ui/Dialog'
import { RegistryLoginDialog, storingLogins } from '../registries/RegistryLoginDialog'

/** Without a namespace, the dialog asks for one. */
export const RegistryLoginButton = (props: ComponentProps<typeof RegistryLoginDialog>) => (
  <div className="row wrap">
    <Button
      icon={KeyRound}
      needs={props.namespace ? storingLogins(props.namespace) : undefined}
      onPress={() => openDialog(<RegistryLoginDialog {...props} />)}
    >
      Add a registry login
    </Button>
    <span className="muted small">Only for private images.</span>
  </div>
)
