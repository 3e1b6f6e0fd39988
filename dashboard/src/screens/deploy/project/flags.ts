import type { project } from '../../../api/messages'

/** The flags of `muster compose up`, as the user types them. */
export type FlagsForm = Record<keyof project.ComposeFlags, string>

/** The value of --domain that discards a project's remembered domains. */
export const noDomains = 'none'

const words = (text: string) => text.split(/[\s,]+/).filter(Boolean)

export const flagsForm = (flags: project.ComposeFlags | null | undefined): FlagsForm => ({
  domains: flags?.domains.filter((domain) => domain !== noDomains).join('\n') ?? '',
  profiles: flags?.profiles.join(', ') ?? '',
  skip: flags?.skip.join(', ') ?? '',
  node: flags?.node ?? '',
})

export const flagsOf = ({ domains, profiles, skip, node }: FlagsForm): project.ComposeFlags => ({
  domains: words(domains),
  profiles: words(profiles),
  skip: words(skip),
  node: node.trim(),
})
