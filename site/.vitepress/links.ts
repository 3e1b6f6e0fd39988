// Adapts links that were written for GitHub, and checks what VitePress does not: source files and anchors.
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import type { MarkdownEnv, MarkdownRenderer } from 'vitepress'
import { isPage, repository, root, route } from './pages'

const dead = new Set<string>()
const anchors = new Set<string>()
const anchorLinks: { page: string; href: string; target: string }[] = []

function resolve(page: string, href: string): string {
  const [file, anchor] = decodeURI(href).split('#')
  const path = file ? posix.join(posix.dirname(page), file) : page
  const hash = anchor ? `#${anchor}` : ''
  if (file && !existsSync(root + path)) {
    dead.add(`${page}: ${href}`)
  }
  if (file && !isPage(path)) {
    return `${repository}/blob/main/${path}${hash}`
  }
  const target = route(path) + hash
  if (anchor) {
    anchorLinks.push({ page, href, target })
  }
  return `/${target}`
}

export function adaptLinks(md: MarkdownRenderer): void {
  const renderLink = md.renderer.rules.link_open
  md.renderer.rules.link_open = (tokens, index, options, env: MarkdownEnv, renderer) => {
    const token = tokens[index]
    const href = token?.attrGet('href')
    if (token && href && !URL.canParse(href) && token.attrGet('class') !== 'header-anchor') {
      token.attrSet('href', resolve(env.relativePath, href))
    }
    return renderLink?.(tokens, index, options, env, renderer) ?? renderer.renderToken(tokens, index, options)
  }
}

export function collectAnchors(page: string, html: string): void {
  for (const [, id] of html.matchAll(/ id="([^"]+)"/g)) {
    anchors.add(`${route(page)}#${id}`)
  }
}

export function failOnDeadLinks(): void {
  for (const { page, href, target } of anchorLinks) {
    if (!anchors.has(target)) {
      dead.add(`${page}: ${href}`)
    }
  }
  if (dead.size > 0) {
    throw new Error(`fix these dead links:\n${[...dead].join('\n')}`)
  }
}
