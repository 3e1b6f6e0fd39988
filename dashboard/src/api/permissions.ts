import type { SelfSubjectReview } from 'kubernetes-types/authentication/v1'
import type { SelfSubjectAccessReview } from 'kubernetes-types/authorization/v1'
import { request } from './http'
import { useLoad } from './remote'
import { session } from './session'

export interface Permission {
  verb: string
  /** "plural" or "plural.group". */
  resource: string
  subresource?: string
  namespace?: string
  name?: string
}

const reviews = new Map<string, Promise<boolean>>()
session.subscribe(() => reviews.clear())

/** Asks the server whether the user has a permission. The response is cached for 30 seconds. */
export function allowed({ resource: id, ...attributes }: Permission): Promise<boolean> {
  const [resource, ...group] = id.split('.')
  const body: SelfSubjectAccessReview = {
    spec: { resourceAttributes: { ...attributes, resource, group: group.join('.') } },
  }
  const key = JSON.stringify(body)
  let review = reviews.get(key)
  if (!review) {
    review = request<SelfSubjectAccessReview>('/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', { body }).then(
      ({ status }) => status?.allowed === true,
    )
    reviews.set(key, review)
    review.then(
      () => setTimeout(() => reviews.delete(key), 30_000),
      () => reviews.delete(key),
    )
  }
  return review
}

/** Whether the user has a permission, or undefined until that is known. */
export const useAllowed = (permission: Permission | undefined): boolean | undefined =>
  useLoad(permission ?? null, () => allowed(permission as Permission)).data

/** Whether the user may call the methods of administrators: a member of system:masters, or a cluster-admin. */
export const useAdministrator = () => useAllowed({ verb: '*', resource: '*.*' })

/** Names a missing permission in RBAC's terms. */
export const describeDenial = ({ verb, resource, subresource, namespace }: Permission) =>
  `You need permission to ${verb} ${resource}${subresource ? `/${subresource}` : ''} ` +
  `${namespace ? `in the namespace ${namespace}` : 'in the cluster'}.`

export const useUser = () =>
  useLoad('user', async (signal) => {
    const review = await request<SelfSubjectReview>('/apis/authentication.k8s.io/v1/selfsubjectreviews', {
      body: {},
      signal,
    })
    return review.status?.userInfo ?? {}
  })
