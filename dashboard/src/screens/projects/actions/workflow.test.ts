import { expect, test, vi } from 'vitest'
import { openResponse } from '../../../api/http'
import { act, start } from './workflow'

vi.mock('../../../api/http', () => ({ openResponse: vi.fn(), rpcPath: String }))

/** Runs a workflow whose response arrives one byte at a time. */
function outcomeOf(messages: object[], tail = '') {
  const text = messages.map((message) => `${JSON.stringify(message)}\n`).join('') + tail
  const body = new ReadableStream({
    start(controller) {
      for (const byte of new TextEncoder().encode(text)) controller.enqueue(Uint8Array.of(byte))
      controller.close()
    },
  })
  vi.mocked(openResponse).mockResolvedValue(new Response(body))
  return start(act, {}).outcome
}

const step = (subject: string, text: string) => ({ event: { progress: { subject, text } } })
const result = { event: { result: { name: 'shop' } } }

test('keeps the last text of each subject', async () => {
  const run = await outcomeOf([step('db', 'starting'), step('web', '…'), { event: {} }, step('db', 'healthy'), result])
  expect([...run.steps].join(' ')).toBe('db,healthy web,…')
  expect(run.error).toBeUndefined()
})

test('a failure keeps its result', async () => {
  const run = await outcomeOf([result, { kind: 'Status', status: 'Failure', code: 400, message: 'invalid' }])
  expect([run.result?.name, run.error?.message, run.finished]).toEqual(['shop', 'invalid', true])
})

test('a response that is cut off is no success', async () => {
  expect((await outcomeOf([step('db', 'starting')])).error?.code).toBe(0)
  expect((await outcomeOf([result], '{"kind":"Sta')).error?.code).toBe(0)
})
