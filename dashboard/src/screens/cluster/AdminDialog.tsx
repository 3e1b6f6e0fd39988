import type { ComponentProps } from 'react'
import { useAdministrator } from '../../api/permissions'
import { Dialog } from '../../ui/Dialog'
import { Notice } from '../../ui/States'

/** A dialog whose action is for administrators only. */
export function AdminDialog({ action, children, ...rest }: ComponentProps<typeof Dialog>) {
  const denied = useAdministrator() === false
  return (
    <Dialog {...rest} action={action && { ...action, disabled: denied || action.disabled }}>
      {denied && <Notice tone="warn">You need to be an administrator of the cluster.</Notice>}
      {children}
    </Dialog>
  )
}
