import type { ReactNode } from 'react'
import { toApiError } from '../../api/errors'
import { sentence } from '../../lib/format'
import logo from '../../shell/logo.svg'
import { Notice } from '../../ui/States'
import './login.css'

export const describe = (cause: unknown) => sentence(toApiError(cause).message)

/** The frame of the pages that need no session. */
export const LoginCard = ({ title, error, children }: { title: string; error?: string; children: ReactNode }) => (
  <main className="login">
    <title>{title}</title>
    <div className="card stack">
      <img src={logo} alt="" width={40} height={40} />
      <h1>{title}</h1>
      {error && <Notice tone="bad">{error}</Notice>}
      {children}
    </div>
  </main>
)
