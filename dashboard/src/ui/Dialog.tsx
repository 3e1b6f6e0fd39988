import { X } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { Dialog as AriaDialog, Heading, Modal, ModalOverlay } from 'react-aria-components'
import { toApiError } from '../api/errors'
import { Store, useStore } from '../lib/store'
import { Button } from './Button'
import { Field } from './Field'
import { Notice } from './States'
import { toast } from './Toasts'
import './overlays.css'

const current = new Store<ReactNode>(null)

/** Shows a Dialog. It stays open if the row or the menu that opened it disappears. */
export const openDialog = (dialog: ReactNode) => current.set(dialog)

export const closeDialog = () => current.set(null)

export const useDialog = () => useStore(current)

interface DialogProps {
  title: string
  children: ReactNode
  wide?: boolean
  /** The dialog closes when run resolves, and shows the error if run throws. */
  action?: { label: string; run(): Promise<unknown>; danger?: boolean; disabled?: boolean }
  /** Text that the user must type before the action is enabled. */
  confirmText?: string
}

export function Dialog({ title, children, wide, action, confirmText = '' }: DialogProps) {
  const [pending, setPending] = useState(false)
  const [error, setError] = useState('')
  const [typed, setTyped] = useState('')
  const disabled = action?.disabled || (confirmText !== '' && typed !== confirmText)
  const submit = async () => {
    if (!action || disabled || pending) return
    const shown = current.get()
    setPending(true)
    setError('')
    try {
      await action.run()
      if (current.get() === shown) closeDialog()
    } catch (cause) {
      const { code, message } = toApiError(cause)
      const text =
        code === 0 || code === 504
          ? `${message} The action may have taken effect. Check before you repeat it.`
          : message
      if (current.get() === shown) setError(text)
      else toast(text, 'error')
    } finally {
      setPending(false)
    }
  }
  return (
    <ModalOverlay className="backdrop" isOpen isDismissable={!action} onOpenChange={closeDialog}>
      <Modal className={`modal ${wide ? 'wide' : ''}`}>
        <AriaDialog role={action?.danger ? 'alertdialog' : 'dialog'}>
          <form
            onSubmit={(event) => {
              event.preventDefault()
              submit()
            }}
          >
            <div className="modal-header">
              <Heading slot="title">{title}</Heading>
              <Button variant="quiet" icon={X} label="Close" onPress={closeDialog} />
            </div>
            <div className="modal-body stack">
              {children}
              {confirmText && <Field label={`Type ${confirmText} to confirm`} value={typed} onChange={setTyped} />}
              {error && <Notice tone="bad">{error}</Notice>}
            </div>
            {action && (
              <div className="modal-footer">
                {/* A request that has been sent cannot be canceled. */}
                <Button onPress={closeDialog} disabled={pending}>
                  Cancel
                </Button>
                <Button
                  type="submit"
                  variant={action.danger ? 'danger' : 'primary'}
                  disabled={disabled}
                  pending={pending}
                >
                  {action.label}
                </Button>
              </div>
            )}
          </form>
        </AriaDialog>
      </Modal>
    </ModalOverlay>
  )
}
