import { ApiError } from '../../api/errors'
import { rpc } from '../../api/http'
import { allowed, describeDenial } from '../../api/permissions'
import { sleep, useLoad } from '../../api/remote'

async function load(signal: AbortSignal) {
  const permission = { verb: 'get', resource: 'controlplane.muster.io' }
  // The pages must work without quorum, so they do not depend on a response to the review.
  const verdict = await Promise.race([allowed(permission).catch(() => true), sleep(1000, signal)])
  if (verdict === false) throw new ApiError(403, describeDenial(permission))
  return rpc('muster.view.v1.ControlPlaneService/GetControlPlane', {}, signal)
}

export const useControlPlane = () => useLoad('control plane', load, { refresh: 2000 })
