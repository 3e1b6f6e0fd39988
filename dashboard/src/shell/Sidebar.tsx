import { ChevronsUpDown, KeyRound, LogOut, Monitor, Moon, Plus, Search, Sun } from 'lucide-react'
import { Button as AriaButton, Separator } from 'react-aria-components'
import { Link, useLocation } from 'wouter'
import { account } from '../api/account'
import { query, rpc } from '../api/http'
import { useDeniedEverywhere } from '../api/scopes'
import { session } from '../api/session'
import { useProblems } from '../api/views'
import { useStore } from '../lib/store'
import { openPasswordDialog } from '../screens/login/PasswordDialog'
import { keepUnsaved } from '../screens/login/password'
import { ButtonLink } from '../ui/Button'
import { Menu, MenuItem } from '../ui/Menu'
import { type ThemeChoice, themeChoice } from '../ui/theme'
import logo from './logo.svg'
import { NamespacePicker, useSelectedNamespace } from './NamespacePicker'
import { pageOf, usePages } from './navigation'

export const Brand = () => (
  <Link href="/" className="brand">
    <img src={logo} alt="" width={24} height={24} />
    Muster
  </Link>
)

export async function logOut() {
  await rpc('muster.session.v1.SessionService/Logout', {}, AbortSignal.timeout(3000)).catch(() => {})
  keepUnsaved(null)
  session.set(null)
  location.assign('/')
}

export const themes: [ThemeChoice, string, typeof Sun][] = [
  ['system', 'System theme', Monitor],
  ['light', 'Light theme', Sun],
  ['dark', 'Dark theme', Moon],
]

function UserMenu() {
  const me = useStore(account)
  const name = me?.name ?? ''
  const chosen = useStore(themeChoice)
  const trigger = (
    <AriaButton className="sidebar-item">
      <span className="visually-hidden">Account:</span>
      <span className="avatar" aria-hidden>
        {name.split(':').at(-1)?.charAt(0)}
      </span>
      <span className="grow truncate">{name}</span>
      <ChevronsUpDown />
    </AriaButton>
  )
  return (
    <Menu trigger={trigger}>
      {themes.map(([choice, text, icon]) => (
        <MenuItem key={choice} icon={icon} checked={choice === chosen} onAction={() => themeChoice.set(choice)}>
          {text}
        </MenuItem>
      ))}
      <Separator />
      {(me?.needsPassword || me?.renewable) && (
        <MenuItem icon={KeyRound} onAction={() => openPasswordDialog(me)}>
          {me.renewable ? 'Renew the password' : 'Create a password'}
        </MenuItem>
      )}
      <MenuItem icon={LogOut} onAction={logOut}>
        Log out
      </MenuItem>
    </Menu>
  )
}

export function Sidebar({ onSearch }: { onSearch(): void }) {
  const [path] = useLocation()
  const ns = useSelectedNamespace()
  const problems = useProblems(ns).data
  const pages = usePages(ns)
  const mayDeploy = !useDeniedEverywhere({ verb: 'create', resource: 'deployments.apps', namespace: ns })
  const links = (namespaced: boolean) =>
    pages
      .filter((page) => page.namespaced === namespaced)
      .map(({ href, title, icon: Icon }) => (
        <Link
          key={href}
          href={href + query({ ns: namespaced && ns })}
          className="sidebar-item"
          aria-current={pageOf(path)?.href === href ? 'page' : undefined}
        >
          <Icon />
          <span className="grow">{title}</span>
          {href === '/' && !!problems?.total && (
            <span className="problem-count">
              {problems.total}
              <span className="visually-hidden"> problems</span>
            </span>
          )}
        </Link>
      ))
  return (
    <nav className="sidebar" aria-label="Main">
      <Brand />
      <button type="button" className="sidebar-search" onClick={onSearch}>
        <Search />
        <span className="grow">Search</span>
        <kbd>{navigator.platform.startsWith('Mac') ? '⌘ K' : 'Ctrl K'}</kbd>
      </button>
      <NamespacePicker />
      {links(true)}
      <span className="sidebar-heading">Cluster</span>
      {links(false)}
      <span className="grow" />
      {mayDeploy && (
        <ButtonLink href={`/deploy${query({ ns })}`} icon={Plus}>
          Deploy
        </ButtonLink>
      )}
      <UserMenu />
    </nav>
  )
}
