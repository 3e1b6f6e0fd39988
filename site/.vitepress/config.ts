import { slug } from 'github-slugger'
import { defineConfig, type MarkdownRenderer } from 'vitepress'
import { adaptLinks, collectAnchors, failOnDeadLinks } from './links'
import { otherMarkdown, repository, root, route, sidebar } from './pages'

/** Keeps Vue from evaluating the Go templates that the manual quotes. */
function escapeTemplates(md: MarkdownRenderer): void {
  for (const name of ['text', 'code_inline']) {
    const render = md.renderer.rules[name]
    if (render) {
      md.renderer.rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
    }
  }
}

export default defineConfig({
  title: 'Muster',
  description: 'A Kubernetes-compatible cluster manager in one binary',
  base: process.env.SITE_BASE || '/',
  srcDir: '..',
  srcExclude: ['build/**', ...otherMarkdown()],
  outDir: '../build/site',
  rewrites: route,
  metaChunk: true,
  // failOnDeadLinks reports dead pages together with dead anchors and source files.
  ignoreDeadLinks: true,
  transformHtml: (html, _, { page }) => collectAnchors(page, html),
  buildEnd: failOnDeadLinks,
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // On GitHub, braces are ordinary text.
    attrs: { disable: true },
    // GitHub does not replace emoticons, such as the :/ in http(s)://.
    emoji: { shortcuts: {} },
    config: (md) => {
      adaptLinks(md)
      escapeTemplates(md)
    },
  },
  vite: {
    // The pages are outside this package, so they cannot find its modules.
    resolve: { alias: { vue: `${root}site/node_modules/vue` } },
    // The search index is one large chunk, which loads on demand.
    build: { chunkSizeWarningLimit: 3000 },
  },
  themeConfig: {
    nav: [
      { text: 'Quick start', link: '/docs/tutorials/quick-start' },
      { text: 'Manual', link: '/docs/' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        // The index has the parts and the suffixes of a name such as proxy-body-size. A query keeps the name whole.
        // VitePress copies these functions to the browser, so they cannot use anything outside themselves.
        miniSearch: {
          options: {
            tokenize: (text) =>
              (text.match(/[\p{L}\p{N}]+(-[\p{L}\p{N}]+)*/gu) ?? []).flatMap((name) => {
                const parts = name.split('-')
                return [...parts.slice(0, -1), ...parts.map((_, i) => parts.slice(i).join('-'))]
              }),
          },
          searchOptions: { tokenize: (text) => text.match(/[\p{L}\p{N}]+(-[\p{L}\p{N}]+)*/gu) ?? [] },
        },
      },
    },
    editLink: { pattern: `${repository}/edit/main/:path` },
    socialLinks: [{ icon: 'github', link: repository }],
  },
})
