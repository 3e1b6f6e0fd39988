import { Info, Lock, TriangleAlert } from 'lucide-react'
import type { recovery } from '../../api/messages'
import { Prose } from '../../ui/Prose'
import './restore.css'

const icons = { CAUSE_UNSPECIFIED: Info, CAUSE_DENIED: Lock, CAUSE_NOT_INSTALLED: Info, CAUSE_FAILED: TriangleAlert }

/** Says what a list of restore points lacks. */
export const Gaps = ({ gaps }: { gaps: recovery.Gap[] }) =>
  gaps.length > 0 && (
    <div className="restore-gaps small">
      {gaps.map(({ cause, message }) => {
        const Icon = icons[cause]
        return (
          <p key={message} className={cause === 'CAUSE_FAILED' ? 'restore-warning' : 'muted'}>
            <Icon />
            <span>
              <Prose>{message}</Prose>
            </span>
          </p>
        )
      })}
    </div>
  )
