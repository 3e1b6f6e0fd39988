import { fromStatus, unreachable } from './errors'
import { type Method, openResponse, type RequestOf, type ResponseOf, rpcPath } from './http'

/** Passes each line of a response to receive. It throws an ApiError if the stream fails or is cut off. */
export async function readMessages<T>(response: Response, receive: (message: T) => void) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  while (reader) {
    const { done, value } = await reader.read().catch(() => Promise.reject(unreachable()))
    if (done) break
    const lines = (rest + value).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines.filter(Boolean)) {
      const message = JSON.parse(line)
      if (message.kind === 'Status' && message.status === 'Failure') throw fromStatus(message)
      receive(message)
    }
  }
  if (rest) throw unreachable()
}

/**
 * Calls a streaming method that changes something, and never repeats the call. It has a dedicated HTTP request, because
 * a message on the shared WebSocket is limited to 64 KiB.
 */
export async function runOperation<M extends Method>(
  method: M,
  body: RequestOf<M>,
  receive: (message: ResponseOf<M>) => void,
  signal?: AbortSignal,
) {
  const response = await openResponse(rpcPath(method), { body, signal })
  await readMessages(response, receive)
}
