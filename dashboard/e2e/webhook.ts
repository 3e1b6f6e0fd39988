import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'

/** Starts a webhook at the address from which the tests reach the server. */
export async function startWebhook() {
  const { hostname, port } = new URL(`${process.env.DASHBOARD_URL}`)
  const probe = connect(Number(port), hostname)
  await once(probe, 'connect')
  const address = probe.localAddress
  probe.destroy()
  const hook = { status: 200, requests: 0, received: '' }
  const server = createServer((request, response) => {
    hook.requests++
    request.on('data', (chunk) => {
      hook.received += chunk
    })
    request.on('end', () => response.writeHead(hook.status).end())
  })
  await once(server.listen(0, address).unref(), 'listening')
  return Object.assign(hook, { url: `http://${address}:${(server.address() as AddressInfo).port}/secret-path` })
}
