import type { Status } from 'kubernetes-types/meta/v1'
import { parseJson } from '../lib/json'
import { Store } from '../lib/store'
import { type ApiError, fromStatus, toApiError, unreachable } from './errors'
import { request, servesObjects } from './http'
import { session, token, tokenProtocol } from './session'

/** When the connection to the server was lost, or null while it is up. */
export const disconnectedSince = new Store<number | null>(null)

export interface StreamRequest {
  path: string
  /** The request of a streaming RPC. Without it, the stream is a GET, such as a Kubernetes watch. */
  body?: unknown
}

interface Subscriber {
  /** Receives a message, and the text of its frame. */
  data(message: unknown, frame: string): void
  end(error?: ApiError): void
}

/** The server sends a heartbeat every five seconds. */
const silenceLimit = 12_000

/** One WebSocket, which all streams share because browsers allow only six HTTP/1.1 connections to a host. */
class Connection {
  readonly subscribers = new Map<number, Subscriber>()
  readonly ready: Promise<WebSocket>
  private watchdog: ReturnType<typeof setTimeout> | undefined

  constructor() {
    this.ready = new Promise((resolve) => {
      token().then(
        (bearer) => this.dial(bearer, resolve),
        (error) => this.lose(toApiError(error)),
      )
    })
  }

  private dial(bearer: string, opened: (socket: WebSocket) => void) {
    const socket = new WebSocket(socketUrl('/muster/streams'), ['muster.streams.v1', tokenProtocol(bearer)])
    const close = () => {
      unsubscribe()
      socket.onclose = socket.onmessage = null
      socket.close()
      this.lose(unreachable())
    }
    // The socket keeps the identity with which it was opened. Only a refreshed token belongs to the same user.
    const unsubscribe = session.subscribe(() => session.get()?.refreshToken || close())
    const heard = () => {
      clearTimeout(this.watchdog)
      this.watchdog = setTimeout(close, silenceLimit)
    }
    heard()
    socket.onclose = close
    socket.onopen = () => {
      disconnectedSince.set(null)
      opened(socket)
    }
    socket.onmessage = (event) => {
      heard()
      const frame: { id?: number; data?: unknown; end?: boolean; error?: Status } = JSON.parse(event.data)
      const subscriber = this.subscribers.get(frame.id ?? 0)
      if (!frame.end) return subscriber?.data(frame.data, event.data)
      this.subscribers.delete(frame.id ?? 0)
      subscriber?.end(frame.error && fromStatus(frame.error))
    }
  }

  private lose(error: ApiError) {
    clearTimeout(this.watchdog)
    connection = undefined
    // A browser does not report why a WebSocket failed. A request shows whether the token has expired.
    request('/api').catch((cause: ApiError) => {
      if (cause.temporary) disconnectedSince.set(disconnectedSince.get() ?? Date.now())
    })
    for (const subscriber of this.subscribers.values()) subscriber.end(error)
    this.subscribers.clear()
  }
}

let connection: Connection | undefined
let lastId = 0

export const socketUrl = (path: string) => location.origin.replace(/^http/, 'ws') + path

/** Passes each message of a stream to receive. The promise resolves when the stream ends or is aborted. */
export function stream<T>({ path, body }: StreamRequest, receive: (message: T) => void, signal: AbortSignal) {
  return new Promise<void>((resolve, reject) => {
    if (signal.aborted) return resolve()
    connection ??= new Connection()
    const { subscribers, ready } = connection
    const id = ++lastId
    const send = async (frame: object) => {
      const socket = await ready
      // A socket that is closing ends all of its streams once it has closed.
      if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify({ id, ...frame }))
    }
    const abort = () => {
      if (subscribers.delete(id)) send({ cancel: true })
      resolve()
    }
    subscribers.set(id, {
      data: (message, frame) => receive(servesObjects(path) ? parseJson<{ data: T }>(frame).data : (message as T)),
      end(error) {
        signal.removeEventListener('abort', abort)
        if (error) reject(error)
        else resolve()
      },
    })
    signal.addEventListener('abort', abort)
    send({ method: body === undefined ? 'GET' : 'POST', path, body })
  })
}
