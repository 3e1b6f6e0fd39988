import { createElement } from 'react'
import { renderToStaticMarkup } from 'react-dom/server'
import { expect, test } from 'vitest'
import { Prose } from './Prose'

const render = (text: string) =>
  renderToStaticMarkup(createElement(Prose, null as never, text)).replaceAll(' class="prose-code"', '')

test.each([
  ['Set `restart: always`.', 'Set <code>restart: always</code>.'],
  ['No pod has app=web.', 'No pod has <code>app=web</code>.'],
  ['See https://example.com/?a=b', 'See https://example.com/?a=b'],
  ['A ` stays\nand ` too', 'A ` stays\nand ` too'],
  ['`<b>` and <i>', '<code>&lt;b&gt;</code> and &lt;i&gt;'],
])('%s', (text, html) => expect(render(text)).toBe(html))
