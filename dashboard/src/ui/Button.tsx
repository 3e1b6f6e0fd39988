import { Check, Copy, LoaderCircle, type LucideIcon } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { Button as AriaButton, Tooltip, TooltipTrigger } from 'react-aria-components'
import { Link } from 'wouter'
import { describeDenial, type Permission, useAllowed } from '../api/permissions'
import { toast } from './Toasts'
import './controls.css'

interface Appearance {
  variant?: 'primary' | 'secondary' | 'quiet' | 'danger'
  icon?: LucideIcon
  children?: ReactNode
  /** Names a button that has only an icon. */
  label?: string
}

interface ButtonProps extends Appearance {
  onPress?(): void
  type?: 'button' | 'submit'
  disabled?: boolean
  pending?: boolean
  autoFocus?: boolean
  /** Without this permission, the button does nothing but name the permission. */
  needs?: Permission
}

export function Button({
  variant = 'secondary',
  icon: Icon,
  children,
  label,
  needs,
  disabled,
  pending,
  ...rest
}: ButtonProps) {
  const denial = useAllowed(needs) === false && needs ? describeDenial(needs) : undefined
  // A denied button stays focusable, so that keyboard and touch users can read the reason.
  const denied = denial && { 'aria-disabled': true, type: 'button' as const, onPress: () => toast(denial, 'error') }
  // React Aria's isPending leaves an announcement that refers to the button after its dialog has closed.
  const busy = pending && { 'aria-disabled': true, type: 'button' as const, onPress: undefined }
  const hint = denial ?? label
  return (
    <TooltipTrigger delay={400} isDisabled={!hint}>
      <AriaButton
        className={`button ${variant} ${children ? '' : 'icon-only'}`}
        aria-label={label}
        isDisabled={disabled}
        {...rest}
        {...busy}
        {...denied}
      >
        {pending ? <LoaderCircle className="spinning" /> : Icon && <Icon />}
        {children}
      </AriaButton>
      <Tooltip className="tooltip" offset={6}>
        {hint}
      </Tooltip>
    </TooltipTrigger>
  )
}

type LinkProps = Appearance & Pick<ButtonProps, 'needs' | 'onPress'> & { href: string }

export function ButtonLink({ href, needs, onPress, ...appearance }: LinkProps) {
  const { variant = 'secondary', icon: Icon, children, label } = appearance
  if (useAllowed(needs) === false) return <Button {...appearance} needs={needs} />
  return (
    <Link
      href={href}
      onClick={onPress}
      className={`button ${variant} ${children ? '' : 'icon-only'}`}
      aria-label={label}
    >
      {Icon && <Icon />}
      {children}
    </Link>
  )
}

export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }) {
  const [copied, setCopied] = useState(false)
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => {
        setCopied(true)
        setTimeout(() => setCopied(false), 1500)
      },
      () => toast('The browser does not allow access to the clipboard.', 'error'),
    )
  return <Button variant="quiet" icon={copied ? Check : Copy} label={copied ? 'Copied' : label} onPress={copy} />
}

/** A shell command that the user can copy. */
export const Command = ({ children }: { children: string }) => (
  <div className="command">
    <code>
      {/* biome-ignore lint/suspicious/noArrayIndexKey: the words have no identity. */}
      {children.split(/(\S+)/).map((part, i) => (i % 2 ? <span key={i}>{part}</span> : part))}
    </code>
    <CopyButton text={children} label="Copy the command" />
  </div>
)
