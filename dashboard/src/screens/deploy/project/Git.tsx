import { useRef, useState } from 'react'
import type { RequestOf } from '../../../api/http'
import { Button } from '../../../ui/Button'
import { openDialog } from '../../../ui/Dialog'
import { Facts } from '../../../ui/Page'
import { Loading } from '../../../ui/States'
import type { Run } from '../../projects/actions/run'
import { act, addGitSource, start, type Workflow } from '../../projects/actions/workflow'
import { focusFirstError } from '../Fields'
import { type Existing, useCheck, useDefaultNamespace, useForm } from './form'
import { DeployKey, GitFields } from './GitFields'
import { gitForm, gitRequest, intervalError } from './gitForm'
import { Findings, Footer } from './ProjectFields'
import { type Deployment, ProjectProgress, useDeployment } from './ProjectProgress'
import { ProjectReview } from './ProjectReview'

type Request = RequestOf<typeof addGitSource>

interface Attempt extends Deployment {
  request: Request
  /** The key of an earlier step, which a sync does not return. */
  deployKey?: string
}

const Proceed = (props: { onPress(): void; children: string }) => (
  <div className="row">
    <Button variant="primary" {...props} />
  </div>
)

/** Asks the questions of `muster git add`. */
function NextStep({ run, attempt, proceed }: { run: Run; attempt: Attempt; proceed(next: Attempt): void }) {
  const { confirmation, hostKeys = [] } = run.result ?? {}
  const deployKey = run.result?.deployKey || attempt.deployKey
  const follow = (workflow: Workflow, request = attempt.request) =>
    proceed({ ...attempt, workflow, request, deployKey })
  const repeat = (answer: Request) => {
    const request = { ...attempt.request, ...answer }
    follow(start(addGitSource, request), request)
  }
  if (confirmation) {
    return (
      <>
        <p className="run-text">{confirmation.text}</p>
        <Proceed onPress={() => repeat({ confirm: confirmation.digest })}>Confirm</Proceed>
      </>
    )
  }
  if (hostKeys.length > 0) {
    const trust = () =>
      repeat({ hostKeys: hostKeys.map(({ fingerprint }) => fingerprint), newKey: false, rescan: false })
    return (
      <>
        <p>
          The Git server presents these SSH host keys. Compare the fingerprints with those that its operator publishes.
        </p>
        <Facts facts={hostKeys.map(({ type, fingerprint }) => [type, <code key={type}>{fingerprint}</code>])} />
        <Proceed onPress={trust}>Trust these keys</Proceed>
      </>
    )
  }
  if (!deployKey) return null
  const { name, namespace } = attempt.reviewed.result ?? {}
  const sync = () => follow(start(act, { kind: 'KIND_GIT', namespace, name, action: 'ACTION_SYNC' }))
  return (
    <>
      <p>
        The repository needs this deploy key, with read access. Add the key in the repository's settings, and continue.
      </p>
      <DeployKey text={deployKey} />
      <Proceed onPress={sync}>Continue</Proceed>
    </>
  )
}

export default function Git({ existing }: { existing?: Existing }) {
  const state = useForm('git', gitForm(existing?.stored), existing)
  const { form } = state
  const defaultNamespace = useDefaultNamespace()
  const namespace = existing?.namespace ?? (form.namespace.trim() || defaultNamespace)
  const element = useRef<HTMLFormElement>(null)
  const [reviewed, setReviewed] = useState<Run>()
  const { deployment: attempt, follow: proceed, isRetry, back } = useDeployment<Attempt>(state)
  const { pending, check } = useCheck()

  const review = async () => {
    if (intervalError(form)) return focusFirstError(element.current)
    // A cluster-wide source does not deploy to its own namespace, and keeps its targets' default.
    const input = { ...gitRequest(form), namespace: existing && form.clusterAdmin ? '' : namespace }
    const run = await check((signal) => start(addGitSource, { ...input, dryRun: true }, signal))
    setReviewed(run)
    if (!run || run.error) return
    const request = { ...input, confirm: run.result?.confirmation?.digest }
    const deploy = () => proceed({ reviewed: run, request, workflow: start(addGitSource, request) })
    openDialog(
      <ProjectReview run={run} updating={!!existing || isRetry(run)} deploy={deploy}>
        <p className="muted">
          This review covers the source's own objects. The source then reads the repository, and deploys the newest
          commit and each later commit.
        </p>
      </ProjectReview>,
    )
  }

  if (!state.ready) return <Loading />
  if (attempt) {
    return (
      <ProjectProgress
        kind="git"
        deployment={attempt}
        onBack={back}
        nextStep={(run) => <NextStep run={run} attempt={attempt} proceed={proceed} />}
      />
    )
  }
  return (
    <div className="deploy deploy-edit">
      <Findings run={reviewed} />
      <form
        ref={element}
        className="card"
        aria-label="Git source"
        onSubmit={(event) => {
          event.preventDefault()
          review()
        }}
      >
        <GitFields state={state} existing={existing} namespace={namespace} />
        <Footer
          state={state}
          pending={pending}
          disabled={!form.url.trim()}
          needs={
            existing
              ? { verb: 'update', resource: 'configmaps', namespace }
              : { verb: 'create', resource: 'rolebindings.rbac.authorization.k8s.io', namespace }
          }
        />
      </form>
    </div>
  )
}
