import type { session } from '../../api/messages'

export const standardRoles = {
  view: 'Sees applications and their logs, but no Secrets.',
  edit: 'Also deploys, reads Secrets and opens terminals.',
  admin: 'Also manages the RoleBindings of the namespace.',
  'cluster-admin': 'Does everything, including users, backups and nodes.',
}

export type StandardRole = keyof typeof standardRoles

/** One role, in some namespaces or in all. */
export interface RoleChoice {
  role: StandardRole
  everywhere: boolean
  namespaces: string[]
}

export function toGrants({ role, everywhere, namespaces }: RoleChoice): session.RoleGrant[] {
  const scopes = everywhere || role === 'cluster-admin' ? [''] : namespaces
  return scopes.map((namespace) => ({ role, namespace, custom: false }))
}

/** Groups grants by their role. A role in all namespaces has an empty list. */
export function byRole(grants: session.RoleGrant[]): [role: string, namespaces: string[]][] {
  return [...new Set(grants.map(({ role }) => role))].map((role) => {
    const namespaces = grants.filter((grant) => grant.role === role).map(({ namespace }) => namespace)
    return [role, namespaces.includes('') ? [] : [...new Set(namespaces)].sort()]
  })
}

/** The choice that shows a user's first standard role. It never grants more than the user has. */
export function toChoice(grants: session.RoleGrant[]): RoleChoice {
  const [first] = byRole(grants.filter(({ custom }) => !custom))
  if (!first) return { role: 'view', everywhere: false, namespaces: [] }
  const [role, namespaces] = first
  const everywhere = namespaces.length === 0
  return { role: role === 'cluster-admin' && !everywhere ? 'admin' : (role as StandardRole), everywhere, namespaces }
}
