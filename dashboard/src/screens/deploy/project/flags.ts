import type { project } from '../../../api/messages'
import { readDomains, writeDomains } from './domains'

const words = (text: string) => text.split(/[\s,]+/).filter(Boolean)

/** The flags of `muster compose up`, as the user enters them. */
export const flagsForm = (flags: project.ComposeFlags | null | undefined, domains = flags?.domains ?? []) => ({
  domains: readDomains(domains),
  profiles: flags?.profiles.join(', ') ?? '',
  skip: flags?.skip.join(', ') ?? '',
  node: flags?.node ?? '',
})

export type FlagsForm = ReturnType<typeof flagsForm>

export const flagsOf = ({ domains, profiles, skip, node }: FlagsForm): project.ComposeFlags => ({
  domains: writeDomains(domains),
  profiles: words(profiles),
  skip: words(skip),
  node: node.trim(),
})
