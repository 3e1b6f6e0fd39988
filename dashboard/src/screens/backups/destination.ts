import type { ApiError } from '../../api/errors'
import type { backup } from '../../api/messages'
import { sentence } from '../../lib/format'

const emptyForm = {
  kind: 's3' as 's3' | 'directory',
  directory: '',
  bucket: '',
  endpoint: '',
  region: '',
  accessKey: '',
  secretKey: '',
  credentialChain: false,
  addressing: 'auto',
  ca: '',
}

export type Form = typeof emptyForm

/** Fills in the present destination. The server never returns its credentials. */
export function formOf(destination: backup.Destination | undefined): Form {
  if (!destination?.location) return emptyForm
  const { location, endpoint, region, addressing, credentialChain, ca } = destination
  if (!location.startsWith('s3://')) return { ...emptyForm, kind: 'directory', directory: location }
  const bucket = location.slice('s3://'.length)
  return { ...emptyForm, bucket, endpoint, region, addressing: addressing || 'auto', credentialChain, ca }
}

export function destinationOf(form: Form): Partial<backup.Destination> {
  if (form.kind === 'directory') return { location: form.directory.trim() }
  const { addressing, credentialChain, ca } = form
  const endpoint = form.endpoint.trim()
  const keys = `aws_access_key_id = ${form.accessKey.trim()}\naws_secret_access_key = ${form.secretKey.trim()}\n`
  return {
    location: `s3://${form.bucket.trim().replace(/^s3:\/\//i, '')}`,
    // Providers show their endpoints without a scheme.
    endpoint: endpoint && !endpoint.includes('://') ? `https://${endpoint}` : endpoint,
    region: form.region.trim(),
    addressing,
    credentials: credentialChain ? '' : keys,
    credentialChain,
    ca: ca.trim(),
  }
}

/** The field of a Destination that the server has rejected, or "" for the destination as a whole. */
export interface Rejection {
  field: string
  message: string
}

export function rejectionOf({ message, status }: ApiError): Rejection {
  const cause = status?.details?.causes?.find(({ field }) => field?.startsWith('destination.'))
  return { field: cause?.field?.slice('destination.'.length) ?? '', message: sentence(cause?.message ?? message) }
}
