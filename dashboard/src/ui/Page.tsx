import { ChevronRight } from 'lucide-react'
import { Fragment, type ReactNode } from 'react'
import { Tabs as AriaTabs, Tab, TabList, TabPanel } from 'react-aria-components'
import { Link } from 'wouter'
import { useParameter } from '../lib/url'
import './page.css'

interface PageProps {
  title: string
  parents?: [text: string, href: string][]
  /** Shown after the title, usually a Status badge. */
  badge?: ReactNode
  description?: ReactNode
  actions?: ReactNode
  /** Gives the page the window's height, for content that scrolls by itself. */
  fill?: boolean
  children: ReactNode
}

export const Page = ({ title, parents, badge, description, actions, fill, children }: PageProps) => (
  <div className={`page ${fill ? 'fill' : ''}`}>
    <title>{`${title} · Muster`}</title>
    <header className="page-header">
      <div className="page-heading">
        {parents && (
          <nav className="breadcrumbs" aria-label="Breadcrumbs">
            {parents.map(([text, href], i) => (
              <Fragment key={href}>
                {i > 0 && <ChevronRight />}
                <Link href={href}>{text}</Link>
              </Fragment>
            ))}
          </nav>
        )}
        <div className="row wrap">
          <h1>{title}</h1>
          {badge}
        </div>
        {description && <div className="page-description muted">{description}</div>}
      </div>
      {actions && <div className="row wrap">{actions}</div>}
    </header>
    {children}
  </div>
)

interface CardProps {
  title?: string
  /** Shown after the title, such as a count. */
  note?: ReactNode
  actions?: ReactNode
  /** Removes the padding, for tables and lists. */
  flush?: boolean
  children: ReactNode
}

export const Card = ({ title, note, actions, flush, children }: CardProps) => (
  <section className="card" aria-label={title}>
    {title && (
      <div className="card-header">
        <h2>{title}</h2>
        <span className="muted grow">{note}</span>
        {actions}
      </div>
    )}
    <div className={`card-body ${flush ? 'flush' : ''}`}>{children}</div>
  </section>
)

/** Labelled values. Those that are undefined, false or empty are omitted. */
export const Facts = ({ facts }: { facts: [label: string, value: ReactNode][] }) => (
  <dl className="facts">
    {facts.map(
      ([label, value], i) =>
        (!!value || value === 0) && (
          // biome-ignore lint/suspicious/noArrayIndexKey: labels can repeat.
          <Fragment key={i}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </Fragment>
        ),
    )}
  </dl>
)

/** Tabs whose selection is in the URL. Only the selected tab's content is mounted. */
export function Tabs({ tabs }: { tabs: [id: string, label: string, content: ReactNode][] }) {
  const [parameter, select] = useParameter('tab', tabs[0]?.[0])
  const [id, , content] = tabs.find(([id]) => id === parameter) ?? tabs[0] ?? []
  return (
    <AriaTabs className="tabs" selectedKey={id} onSelectionChange={(key) => select(String(key))}>
      <TabList className="tab-list" aria-label="Sections">
        {tabs.map(([id, label]) => (
          <Tab key={id} id={id} className="tab">
            {label}
          </Tab>
        ))}
      </TabList>
      <TabPanel key={id} id={id} className="stack grow">
        {content}
      </TabPanel>
    </AriaTabs>
  )
}

interface SimpleTableProps<T> {
  label: string
  rows: readonly T[]
  rowKey(row: T): string
  columns: [heading: string, cell: (row: T) => ReactNode][]
}

/** A table of a few rows, for a flush Card. */
export const SimpleTable = <T,>({ label, rows, rowKey, columns }: SimpleTableProps<T>) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll it.
  <div className="simple-table" tabIndex={0}>
    <table aria-label={label}>
      <thead>
        <tr>
          {columns.map(([heading]) => (
            <th key={heading}>{heading || <span className="visually-hidden">Actions</span>}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={rowKey(row)}>
            {columns.map(([heading, cell]) => (
              <td key={heading}>{cell(row)}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  </div>
)
