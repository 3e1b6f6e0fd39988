import { fileURLToPath } from 'node:url'
import { build } from 'vite'
import { expect, test } from './fixtures'

/** The code that only its own pages may load. */
const deferred = [
  'src/screens/applications/',
  'src/screens/deploy/',
  'src/screens/edit/',
  'src/screens/metrics/',
  'src/screens/projects/',
  'src/screens/volumes/',
  'src/api/operation.ts',
  'node_modules/@codemirror/',
  'node_modules/@prometheus-io/',
  'node_modules/@xterm/',
]

/** Builds the assets in memory. A script's name is a hash, so the server's script of that name has the same modules. */
async function modulesByScript() {
  const root = fileURLToPath(new URL('..', import.meta.url))
  const result = await build({ root, logLevel: 'error', build: { write: false } })
  const chunks = 'output' in result ? result.output.filter((file) => file.type === 'chunk') : []
  return new Map(chunks.map((chunk) => [`/${chunk.fileName}`, chunk.moduleIds]))
}

test('the first page loads no code of other pages', async ({ page }) => {
  const modules = await modulesByScript()
  const scripts: string[] = []
  page.on('request', (request) => request.url().endsWith('.js') && scripts.push(new URL(request.url()).pathname))
  await page.goto('/')
  await expect(page.getByRole('list', { name: 'Changes' })).toBeVisible()
  await page.waitForLoadState('networkidle')

  const unknown = scripts.filter((script) => !modules.has(script))
  expect(unknown, 'the served assets must be built from this source').toEqual([])
  const all = [...modules.values()].flat()
  const loaded = scripts.flatMap((script) => modules.get(script) ?? [])
  expect(loaded).toContainEqual(expect.stringContaining('src/screens/overview/'))
  for (const path of deferred) {
    const isInPath = (id: string) => id.includes(path)
    expect.soft(all.some(isInPath), `${path} is in the assets`).toBe(true)
    expect.soft(loaded.filter(isInPath)).toEqual([])
  }
})
