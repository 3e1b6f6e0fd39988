// Creates, lists, watches and deletes a ConfigMap and a custom resource over gRPC.
import { type CallOptions, type requestCallback, type ServiceError, status } from '@grpc/grpc-js'
import type { MessageTypeDefinition } from '@grpc/proto-loader'
import { connect } from './connect.js'
import type { Any__Output } from './generated/google/protobuf/Any.js'
import type { CreateResponse__Output } from './generated/muster/api/v1/CreateResponse.js'
import type { ListResponse__Output } from './generated/muster/api/v1/ListResponse.js'
import type { WatchResponse__Output } from './generated/muster/api/v1/WatchResponse.js'
import { k8s, muster } from './protos.js'

const namespace = 'default'
const name = 'typescript'
const objects = connect()

/** Turns a unary call into a promise, with a deadline. */
function call<Response>(start: (options: CallOptions, done: requestCallback<Response>) => void): Promise<Response> {
  return new Promise((resolve, reject) => {
    start({ deadline: Date.now() + 30_000 }, (error, response) => (response ? resolve(response) : reject(error)))
  })
}

async function demonstrate<Input, Output extends { metadata?: { name?: string } }>(
  type: string,
  message: MessageTypeDefinition<Input, Output>,
  content: Input,
  textOf: (found: Output) => string | undefined,
): Promise<void> {
  function describe(packed?: Any__Output): string {
    const decoded = message.deserialize(packed?.value ?? Buffer.alloc(0))
    return `${decoded.metadata?.name}: ${textOf(decoded)}`
  }

  const object = { type_url: `type.googleapis.com/${type}`, value: message.serialize(content) }
  const created = await call<CreateResponse__Output>((options, done) => objects.create({ object }, options, done))
  console.log('created', describe(created.object))

  const selection = { type, namespace, labelSelector: `example=${name}` }
  const page = await call<ListResponse__Output>((options, done) => objects.list(selection, options, done))
  for (const item of page.objects) {
    console.log('listed', describe(item))
  }

  await call((options, done) => objects.delete({ key: { type, namespace, name } }, options, done))

  // A watch that starts at the list's resourceVersion misses no change.
  const watch = objects.watch({ ...selection, resourceVersion: page.resourceVersion })
  for await (const response of watch as AsyncIterable<WatchResponse__Output>) {
    const deletion = response.events.find((event) => event.type === 'EVENT_TYPE_DELETED')
    if (deletion) {
      console.log('watched the deletion of', describe(deletion.object))
      break
    }
  }
  watch.cancel()
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && 'metadata' in error
}

/** Returns the reason and message of the Kubernetes Status in an error, or else those of gRPC. */
function explain(error: ServiceError): string {
  const [trailer] = error.metadata.get('grpc-status-details-bin')
  const { details } = muster.api.v1.Failure.deserialize(Buffer.from(trailer ?? ''))
  const detail = details.find((detail) => detail.type_url?.endsWith('.meta.v1.Status'))
  if (!detail?.value) return `${status[error.code]}: ${error.details}`
  const { reason, message } = k8s.io.apimachinery.pkg.apis.meta.v1.Status.deserialize(detail.value)
  return `${reason}: ${message}`
}

try {
  const metadata = { namespace, name, labels: { example: name } }
  await demonstrate(
    'k8s.io.api.core.v1.ConfigMap',
    k8s.io.api.core.v1.ConfigMap,
    { metadata, data: { text: 'a ConfigMap' } },
    (found) => found.data?.text,
  )
  await demonstrate(
    'custom.example.com.v1.Greeting',
    muster.custom.v1.CustomResource,
    { metadata, fields: JSON.stringify({ spec: { text: 'a Greeting' } }) },
    (found) => JSON.parse(found.fields ?? '{}').spec?.text,
  )
} catch (error) {
  if (!isServiceError(error)) throw error
  console.error(explain(error))
  process.exitCode = 1
} finally {
  objects.close()
}
