import {
  AppWindow,
  Box,
  FileCode,
  FileText,
  Folder,
  Library,
  LogOut,
  type LucideIcon,
  Pencil,
  Plus,
  ScrollText,
  Search,
  Server,
  Zap,
} from 'lucide-react'
import { useState } from 'react'
import {
  Autocomplete,
  Dialog,
  Header,
  Input,
  Menu,
  MenuItem,
  MenuSection,
  Modal,
  ModalOverlay,
  TextField,
} from 'react-aria-components'
import { navigate } from 'wouter/use-browser-location'
import { useResources } from '../api/discovery'
import { query, rpc } from '../api/http'
import type { view } from '../api/messages'
import { sleep, useLoad } from '../api/remote'
import { editLink, listLink, logsLink, objectLink, workloadKinds } from '../lib/links'
import { pluralKind } from '../screens/resources/categories'
import { closeDialog } from '../ui/Dialog'
import { objectActions } from '../ui/Menu'
import { themeChoice } from '../ui/theme'
import { useNamespaces, useSelectedNamespace } from './NamespacePicker'
import { usePages } from './navigation'
import { logOut, themes } from './Sidebar'
import './palette.css'

interface Entry {
  text: string
  icon: LucideIcon
  note?: string
  /** Additional words that find the entry. */
  keywords?: string
  /** A path to open, or an action. */
  target: string | (() => void)
}

const isWorkload = (resource: string) => Object.hasOwn(workloadKinds, resource)

function objectEntries(object: view.Reference, first: boolean): Entry[] {
  const { resource, kind, namespace, name } = object
  const note = [kind, namespace].filter(Boolean).join(' · ')
  const icon = isWorkload(resource) ? AppWindow : resource === 'pods' ? Box : resource === 'nodes' ? Server : FileText
  const hasLogs = isWorkload(resource) || resource === 'pods'
  return [
    { text: name, icon, note, target: objectLink(object) },
    first && hasLogs && { text: `Logs of ${name}`, icon: ScrollText, note, target: logsLink(object) },
    first && { text: `Edit ${name}`, icon: Pencil, note, target: editLink(object) },
  ].filter((entry) => !!entry)
}

const projectEntry = (project: view.Reference): Entry => ({
  text: project.name,
  icon: AppWindow,
  note: `${project.kind} · ${project.namespace}`,
  target: objectLink(project),
})

/** The buttons and the menu of the page behind the palette, such as Scale and Delete. */
function pageActions(): Entry[] {
  const selector = 'main :is(.page-header, .card-header) .button:not(:disabled, [aria-disabled], [aria-haspopup])'
  const buttons = [...document.querySelectorAll<HTMLElement>(selector)].map((button) => ({
    text: button.ariaLabel ?? button.textContent ?? '',
    icon: Zap,
    // The palette must close first, because the page is inert until then.
    target: () => setTimeout(() => button.click()),
  }))
  const items = objectActions.get().map(({ children: text, icon = Zap, href = '', onAction }) => ({
    text,
    icon,
    target: onAction ? () => setTimeout(onAction) : href,
  }))
  return [...new Map([...buttons, ...items].map((entry) => [entry.text, entry])).values()]
}

function useSections(text: string): { sections: [string, Entry[]][]; status: string } {
  const ns = useSelectedNamespace()
  const [onPage] = useState(pageActions)
  const namespaces = useNamespaces().data?.names ?? []
  const resources = [...(useResources().data?.values() ?? [])].filter(({ verbs }) => verbs.includes('watch'))
  const found = useLoad(
    text || null,
    async (signal) => {
      await sleep(100, signal) // Each key restarts this delay.
      return { text, ...(await rpc('muster.view.v1.ViewService/Search', { text }, signal)) }
    },
    { keepWhile: 'search' },
  )
  const words = text.toLowerCase().split(/\s+/)
  const matching = (entries: Entry[], limit = 12) =>
    entries
      .filter((entry) => words.every((word) => `${entry.text} ${entry.keywords ?? ''}`.toLowerCase().includes(word)))
      .slice(0, limit)

  const links = usePages(ns).map(({ title, icon, href, namespaced }) => ({
    text: title,
    icon,
    target: href + query({ ns: namespaced && ns }),
  }))
  const actions = [
    { text: 'Deploy an image', icon: Plus, keywords: 'new create application', target: `/deploy${query({ ns })}` },
    {
      text: 'Deploy a Compose file',
      icon: Plus,
      keywords: 'new docker project',
      target: `/deploy${query({ ns, mode: 'compose' })}`,
    },
    {
      text: 'Deploy a Git repository',
      icon: Plus,
      keywords: 'new source',
      target: `/deploy${query({ ns, mode: 'git' })}`,
    },
    { text: 'Create from YAML', icon: FileCode, keywords: 'new create manifest', target: `/create${query({ ns })}` },
    ...themes.map(([choice, text, icon]) => ({ text, icon, target: () => themeChoice.set(choice) })),
    { text: 'Log out', icon: LogOut, target: logOut },
  ]
  const kinds = resources.map((resource) => ({
    text: pluralKind(resource),
    icon: Library,
    note: resource.apiVersion,
    keywords: resource.shortNames.join(' '),
    target:
      (isWorkload(resource.id) ? `/resources/${resource.id}` : listLink(resource.id)) +
      query({ ns: resource.namespaced && ns }),
  }))
  const scopes = namespaces.map((name) => ({ text: name, icon: Folder, target: `/${query({ ns: name })}` }))
  // While a search runs, the previous results that still match stay.
  const stillMatches = ({ name, namespace, kind }: view.Reference) =>
    words.every((word) => `${name} ${namespace} ${kind}`.toLowerCase().includes(word))
  const objects = found.data?.objects.filter(stillMatches) ?? []
  const projects = found.data?.projects?.filter(stillMatches) ?? []
  const sections: [string, Entry[]][] = [
    ['On this page', matching(onPage, onPage.length)],
    ['Go to', matching(links)],
    ['Projects', projects.map(projectEntry)],
    ['Namespaces', text ? matching(scopes, 3) : []],
    [
      'Kinds',
      text
        ? matching(
            kinds.sort((a, b) => a.text.length - b.text.length),
            3,
          )
        : [],
    ],
    ['Objects', objects.flatMap((object, i) => objectEntries(object, i === 0))],
    ['Actions', matching(actions)],
  ]
  const status = found.error?.message ?? (found.data?.text === text ? 'Nothing matches.' : 'Searching…')
  return { sections: sections.filter(([, entries]) => entries.length > 0), status }
}

function run(target: Entry['target']) {
  closeDialog()
  if (typeof target === 'string') navigate(target)
  else target()
}

/** Finds pages, actions, kinds and objects by name. */
export function Palette() {
  const [text, setText] = useState('')
  const { sections, status } = useSections(text.trim())
  return (
    <ModalOverlay className="backdrop" isOpen isDismissable onOpenChange={closeDialog}>
      <Modal className="modal palette">
        <Dialog aria-label="Search">
          <Autocomplete inputValue={text} onInputChange={setText}>
            <TextField className="palette-input row" aria-label="Search objects and actions" autoFocus>
              <Search />
              <Input placeholder="Search objects and actions" maxLength={80} spellCheck={false} />
              <kbd>Esc</kbd>
            </TextField>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll it. */}
            <div className="palette-results" tabIndex={0}>
              <Menu
                className="menu"
                aria-label="Results"
                renderEmptyState={() => <p className="menu-item muted">{status}</p>}
              >
                {sections.map(([title, entries]) => (
                  <MenuSection key={title}>
                    <Header>{title}</Header>
                    {entries.map(({ text, icon: Icon, note, target }) => (
                      <MenuItem
                        key={`${text} ${note}`}
                        className="menu-item"
                        textValue={text}
                        onAction={() => run(target)}
                      >
                        <Icon />
                        <span className="grow truncate">{text}</span>
                        <span className="palette-note truncate muted small">{note}</span>
                      </MenuItem>
                    ))}
                  </MenuSection>
                ))}
              </Menu>
            </div>
          </Autocomplete>
        </Dialog>
      </Modal>
    </ModalOverlay>
  )
}
