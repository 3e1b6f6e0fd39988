// Decides which files are pages, and where. All paths are relative to the repository's root.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { DefaultTheme } from 'vitepress'

export const root = fileURLToPath(new URL('../..', import.meta.url))
export const repository = 'https://github.com/musterhq/muster'

export function isPage(path: string): boolean {
  return /^(docs\/.+|[^/]+|(sdk|dashboard)\/README)\.md$/.test(path)
}

export function route(path: string): string {
  return path.replace(/README\.md$/, 'index.md')
}

/** Lists the Markdown files that stay in the repository, such as design notes. */
export function otherMarkdown(): string[] {
  const flags = ['--cached', '--others', '--exclude-standard']
  const files = execFileSync('git', ['ls-files', ...flags, '*.md'], { cwd: root, encoding: 'utf8' })
  return files.split('\n').filter((path) => path && !isPage(path))
}

/** Builds the sidebar from the manual's index: its headings, and the pages in its lists and tables. */
export function sidebar(): DefaultTheme.SidebarItem[] {
  const sections: DefaultTheme.SidebarItem[] = []
  let items: DefaultTheme.SidebarItem[] = []
  for (const line of readFileSync(`${root}docs/README.md`, 'utf8').split('\n')) {
    const heading = /^(###?) (.+)/.exec(line)
    if (heading) {
      const parent = heading[1] === '##' ? sections : sections.at(-1)?.items
      items = []
      parent?.push({ text: heading[2], collapsed: true, items })
    }
    const [, title, target] = /^\s*(?:[*|-]|\d+\.) .*?\[(.+?)\]\(([^):#]+)/.exec(line) ?? []
    if (title && target) {
      const path = posix.join('docs', target)
      const link = isPage(path) ? `/${route(path)}` : `${repository}/blob/main/${path}`
      items.push({ text: title.replaceAll('`', ''), link })
    }
  }
  return sections.filter((section) => section.items?.length)
}
