// Selects and words the changes of a dry run.
import type { project } from '../../../api/messages'
import { describeTarget, readDomains } from './domains'

/** A source's settings list each domain as a value of --domain. */
const wordDomains = (diff: string) =>
  diff.replace(/^([-+ ] +- )([\w.:-]+=\S+)$/gm, (_, prefix, value) =>
    readDomains([value])
      .map((domain) => `${prefix}${domain.host} → ${describeTarget(domain)}`)
      .join(),
  )

export const sourceChanges = (result: project.Result | undefined): project.Change[] =>
  (result?.changes ?? []).map((change) => ({ ...change, diff: wordDomains(change.diff) }))

/** Omits the ConfigMap in which a project remembers its flags, because the other changes show their effects. */
export const composeChanges = (result: project.Result | undefined): project.Change[] =>
  (result?.changes ?? []).filter(({ subject }) => subject !== `configmap/compose-${result?.name}`)

/** A deployment also resets drift, starts stopped services and repeats tasks, which the user must see first. */
export const changesMoreThanRoutes = (result: project.Result | undefined) =>
  composeChanges(result).some(
    ({ verb, subject }) => verb !== 'keep' && !/^(ingress|service|networkpolicy)\//.test(subject),
  )
