import type { Status } from 'kubernetes-types/meta/v1'

/** A failed request. The code is the HTTP status, or 0 if the server could not be reached. */
export class ApiError extends Error {
  readonly code: number
  readonly status: Status | undefined

  constructor(code: number, message: string, status?: Status) {
    super(message)
    this.code = code
    this.status = status
  }

  /** Whether repeating the same request may succeed. */
  get temporary(): boolean {
    return this.code === 0 || this.code === 410 || this.code === 429 || (this.code >= 500 && this.code !== 501)
  }
}

export const unreachable = () => new ApiError(0, 'The server is not responding.')

export const fromStatus = (status: Status) =>
  new ApiError(status.code ?? 500, status.message ?? 'Unknown error', status)

export const toApiError = (error: unknown) =>
  error instanceof ApiError ? error : new ApiError(400, error instanceof Error ? error.message : String(error))

/** Reads a Kubernetes Status or a Prometheus error, and accepts plain text from anything in between. */
export async function fromResponse(response: Response): Promise<ApiError> {
  const text = await response.text().catch(() => '')
  try {
    const body: Status & { error?: string } = JSON.parse(text)
    return new ApiError(response.status, body.message ?? body.error ?? text, body)
  } catch {
    return new ApiError(response.status, text.slice(0, 300) || `The server responded with status ${response.status}.`)
  }
}
