import type { Status } from 'kubernetes-types/meta/v1'
import { request } from '../../api/http'
import { token, tokenProtocol } from '../../api/session'
import { socketUrl } from '../../api/streams'

/** The channels of the Kubernetes streaming protocol. Each message starts with its channel. */
const channels = { stdin: 0, stdout: 1, status: 3, resize: 4 }

/** A long paste is sent in parts, because the server limits the size of a message. */
const maxMessageBytes = 32 << 10

const shell = ['sh', '-c', 'export TERM=xterm-256color; command -v bash >/dev/null && exec bash; exec sh']

/** Why a shell ended. */
export interface Ending {
  message: string
  noShell?: boolean
}

export interface Screen {
  /** Called when the connection is open, with the functions that send to the shell. */
  opened(input: (text: string) => void, resize: (columns: number, rows: number) => void): void
  write(output: Uint8Array): void
}

function endingOf(status: Status): Ending {
  const code = status.details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message
  if (status.status === 'Success' || code) return { message: `The shell exited${code ? ` with code ${code}` : ''}.` }
  if (/["`]sh["`].*(not found|no such file)/.test(status.message ?? '')) {
    return { message: 'This image has no shell. A debug container brings its own shell and tools.', noShell: true }
  }
  return { message: `The shell failed: ${status.message}` }
}

/** Runs a shell in a container until it ends or the signal is aborted. */
export async function runShell(podPath: string, container: string, screen: Screen, signal: AbortSignal) {
  const parameters = new URLSearchParams({ container, stdin: 'true', stdout: 'true', tty: 'true' })
  for (const word of shell) parameters.append('command', word)
  // A browser does not report why a WebSocket failed. This request does, and refreshes a rejected token.
  await request('/api', { signal })
  const protocols = ['v5.channel.k8s.io', 'v4.channel.k8s.io', tokenProtocol(await token())]
  signal.throwIfAborted()
  const socket = new WebSocket(socketUrl(`${podPath}/exec?${parameters}`), protocols)
  socket.binaryType = 'arraybuffer'
  signal.addEventListener('abort', () => socket.close())
  const send = (channel: number, text: string) => {
    const bytes = new TextEncoder().encode(text)
    for (let start = 0; start < bytes.length && socket.readyState === WebSocket.OPEN; start += maxMessageBytes) {
      socket.send(Uint8Array.from([channel, ...bytes.subarray(start, start + maxMessageBytes)]))
    }
  }
  return new Promise<Ending>((resolve) => {
    let message = "The server did not open the terminal. The pod's node may be unreachable."
    let status = ''
    const decoder = new TextDecoder()
    socket.onopen = () => {
      message = 'The connection was lost. Reconnecting starts a new shell.'
      screen.opened(
        (text) => send(channels.stdin, text),
        (Width, Height) => send(channels.resize, JSON.stringify({ Width, Height })),
      )
    }
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      const bytes = new Uint8Array(data)
      if (bytes[0] === channels.stdout) screen.write(bytes.subarray(1))
      if (bytes[0] === channels.status) status += decoder.decode(bytes.subarray(1), { stream: true })
    }
    socket.onclose = () => {
      try {
        resolve(endingOf(JSON.parse(status)))
      } catch {
        resolve({ message })
      }
    }
  })
}
