// The parts that the forms for a Compose file and for a Git repository share.
import { ChevronRight, GitCompareArrows } from 'lucide-react'
import { type ReactNode, useEffect, useRef } from 'react'
import type { Permission } from '../../../api/permissions'
import { Button } from '../../../ui/Button'
import { Field } from '../../../ui/Field'
import { DiscardButton } from '../../edit/Review'
import { Rejection, Warnings } from '../../projects/actions/RunReport'
import type { Run } from '../../projects/actions/run'
import type { FlagsForm } from './flags'
import type { FormState } from './form'
import '../deploy.css'
import './project.css'

type Bind = FormState<FlagsForm>['field']

export const variablesHint =
  'A Compose file can use them as $NAME, or pass them all to a service with “env_file: .env”. They are stored in a Secret.'

export const FlagFields = ({ field, profiles = [] }: { field: Bind; profiles?: string[] }) => (
  <>
    <Field
      label="Profiles"
      hint={`The profiles to enable, as for --profile.${profiles.length > 0 ? ` The file has ${profiles.join(', ')}.` : ''}`}
      {...field('profiles')}
    />
    <Field
      label="Skipped services"
      hint="Services to omit, as for --skip. SERVICE:PATH omits only a mount of the Docker socket."
      {...field('skip')}
    />
    <Field
      label="Node"
      hint="The node that has the absolute paths that services mount, as for --node."
      {...field('node')}
    />
  </>
)

export const Folded = ({ title, note, children }: { title: string; note: string; children: ReactNode }) => (
  <details>
    <summary className="row">
      <ChevronRight />
      <strong>{title}</strong>
      <span className="muted truncate">{note}</span>
    </summary>
    <div className="deploy-fields">{children}</div>
  </details>
)

/** Shows why a dry run has failed, and scrolls there. */
export function Findings({ run }: { run: Run | undefined }) {
  const element = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (run) element.current?.scrollIntoView({ block: 'nearest' })
  }, [run])
  if (!run?.error) return null
  return (
    <div ref={element} className="deploy-findings stack">
      <Rejection error={run.error} />
      <Warnings run={run} />
    </div>
  )
}

interface FooterProps {
  state: { dirty: boolean; discard(): void }
  pending: boolean
  disabled: boolean
  needs: Permission
}

export const Footer = ({ state, needs, ...button }: FooterProps) => (
  <div className="deploy-footer row">
    {state.dirty && <DiscardButton onDiscard={state.discard} />}
    <span className="grow" />
    <Button
      type="submit"
      variant="primary"
      icon={GitCompareArrows}
      needs={needs.namespace ? needs : undefined}
      {...button}
    >
      Review changes
    </Button>
  </div>
)
