import { createContext, type ReactNode, use } from 'react'
import { useLocation } from 'wouter'
import type { view } from '../api/messages'
import { Button, ButtonLink, Command } from '../ui/Button'
import { closeDialog } from '../ui/Dialog'
import { appearanceOf, arrange } from './actions'
import './problems.css'

/** Performs an action. The root provides it, because an action's workflow can fail and offer actions in turn. */
export const Performer = createContext<(action: view.Action, onDone: () => void) => void>(() => {})

interface Props {
  action: view.Action
  primary?: boolean
  /** Called when a rollback has succeeded, or a registry login is saved. */
  onDone?(action: view.Action): void
}

/** Performs an action with the dialog that the action has elsewhere. The server offers only the actions that a user may perform. */
export function ActionButton({ action, primary, onDone }: Props) {
  const perform = use(Performer)
  const appearance = appearanceOf(action)
  if (!appearance) return action.command && <Command>{action.command}</Command>
  const { label, icon, href } = appearance
  const variant = primary ? 'primary' : 'secondary'
  if (href) {
    return (
      <ButtonLink href={href} icon={icon} variant={variant} onPress={closeDialog}>
        {label}
      </ButtonLink>
    )
  }
  return (
    <Button icon={icon} variant={variant} onPress={() => perform(action, () => onDone?.(action))}>
      {label}
    </Button>
  )
}

interface ListProps extends Pick<Props, 'onDone'> {
  actions: view.Action[]
  /** Additional buttons. */
  children?: ReactNode
}

/** A row of buttons, followed by the commands of the actions that have no button. */
export function ActionButtons({ actions, onDone, children }: ListProps) {
  const [currentPage] = useLocation()
  const { buttons, commands } = arrange(actions, currentPage)
  if (buttons.length + commands.length === 0 && !children) return null
  return (
    <div className="problem-actions row wrap">
      {buttons.map(({ action, label, href, passive }, i) => (
        <ActionButton key={href ?? label} action={action} primary={i === 0 && !passive} onDone={onDone} />
      ))}
      {children}
      {commands.map((command) => (
        <Command key={command}>{command}</Command>
      ))}
    </div>
  )
}
