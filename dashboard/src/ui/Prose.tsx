import { Children, type ReactNode } from 'react'
import './prose.css'

/** Shows a server's text, with what is in backticks, and labels, as code. Nothing else in the text is markup. */
export const Prose = ({ children }: { children: string }) =>
  children.split(/(`[^`\n]+`|(?<![^\s(])[\w./-]+=[\w.-]*\w)/).map((part, i) =>
    i % 2 ? (
      // biome-ignore lint/suspicious/noArrayIndexKey: the parts have no identity.
      <code key={i} className="prose-code">
        {part.replaceAll('`', '')}
      </code>
    ) : (
      part
    ),
  )

/** Sets each string as Prose, and leaves other content as it is. */
export const prose = (content: ReactNode) =>
  Children.map(content, (child) => (typeof child === 'string' ? <Prose>{child}</Prose> : child))
