import { openResponse, rpcPath } from '../../api/http'
import type { backup } from '../../api/messages'
import { destinationOf, type Form } from './destination'

/** Has the servers test a destination, and store it. Their tests can outlast the time limit of other requests. */
export async function configure(form: Form, { dryRun }: { dryRun: boolean }): Promise<backup.ConfigureResponse> {
  const body = { destination: destinationOf(form), dryRun }
  const path = rpcPath('muster.backup.v1.BackupService/Configure')
  return (await openResponse(path, { body, signal: AbortSignal.timeout(240_000) })).json()
}
