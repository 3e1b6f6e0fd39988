import { ChevronsUpDown } from 'lucide-react'
import { useEffect } from 'react'
import { Autocomplete, Button, Input, Menu, MenuTrigger, Popover, TextField, useFilter } from 'react-aria-components'
import { useLocation } from 'wouter'
import { query, rpc } from '../api/http'
import { allowed } from '../api/permissions'
import { useLoad, useRpc } from '../api/remote'
import { Store, useStore } from '../lib/store'
import { setParameters, useNamespace } from '../lib/url'
import { MenuItem } from '../ui/Menu'
import { pageOf, pages } from './navigation'

const remembered = new Store('')

const followsNamespace = (path: string) =>
  pages.some((page) => page.namespaced && page.href === path) || /^\/resources\/[^/]+$/.test(path)

export const useNamespaces = () => useRpc('muster.view.v1.ViewService/ListNamespaces', {}, { refresh: 15_000 })

/** The namespace of the current list, or on other pages that of the last list. */
export function useSelectedNamespace(): string {
  const [path] = useLocation()
  const current = useNamespace()
  const last = useStore(remembered)
  const selected = followsNamespace(path) ? current : last
  useEffect(() => remembered.set(selected), [selected])
  return selected
}

/** Selects the namespace of a user who has only one, if the dashboard was opened at its start page. */
export function useHomeNamespace() {
  useLoad('home', async (signal) => {
    const atStart = () => location.pathname === '/' && !location.search
    if (!atStart() || (await allowed({ verb: 'list', resource: 'pods' }))) return
    const [ns, ...others] = (await rpc('muster.view.v1.ViewService/ListNamespaces', {}, signal)).names
    if (ns && others.length === 0 && atStart()) setParameters({ ns })
  })
}

export function NamespacePicker() {
  const [path, navigate] = useLocation()
  const selected = useSelectedNamespace()
  const { data, reload } = useNamespaces()
  const { contains } = useFilter({ sensitivity: 'base' })
  const select = (ns: string) => {
    if (followsNamespace(path)) return setParameters({ ns, kind: '', workload: '', pod: '' }, { replace: false })
    const page = pageOf(path)
    navigate((page?.namespaced ? page.href : '/') + query({ ns }))
  }
  return (
    <MenuTrigger onOpenChange={(open) => open && reload()}>
      <Button className="namespace-picker">
        <span className="grow">
          <span className="sidebar-heading">Namespace</span>
          <strong className="truncate">{selected || 'All namespaces'}</strong>
        </span>
        <ChevronsUpDown />
      </Button>
      <Popover className="popover namespace-menu" placement="bottom start" maxHeight={400}>
        <Autocomplete filter={contains}>
          <TextField aria-label="Find a namespace" autoFocus>
            <Input className="input" placeholder="Find a namespace" />
          </TextField>
          <Menu className="menu" renderEmptyState={() => <span className="menu-item muted">No match</span>}>
            {['', ...(data?.names ?? [])].map((name) => (
              <MenuItem key={name} checked={name === selected} onAction={() => select(name)}>
                {name || 'All namespaces'}
              </MenuItem>
            ))}
          </Menu>
        </Autocomplete>
      </Popover>
    </MenuTrigger>
  )
}
