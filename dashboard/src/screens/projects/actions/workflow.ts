import { toApiError, unreachable } from '../../../api/errors'
import type { RequestOf } from '../../../api/http'
import { runOperation } from '../../../api/operation'
import { Store } from '../../../lib/store'
import { newRun, type Run, withEvent } from './run'

export const deployCompose = 'muster.project.v1.ProjectService/DeployCompose'
export const addGitSource = 'muster.project.v1.ProjectService/AddGitSource'
export const act = 'muster.project.v1.ProjectService/Act'
export const restoreTarget = 'muster.project.v1.ProjectService/RestoreTarget'

type WorkflowMethod = typeof deployCompose | typeof addGitSource | typeof act | typeof restoreTarget

export interface Workflow {
  state: Store<Run>
  /** Resolves with the last state, also after a failure. */
  outcome: Promise<Run>
  /** Sends the same request again. */
  again(): Workflow
}

/** Starts a workflow. It outlasts the component that shows it. */
export function start<M extends WorkflowMethod>(method: M, body: RequestOf<M>, signal?: AbortSignal): Workflow {
  const state = new Store(newRun)
  const follow = async () => {
    try {
      await runOperation(method, body, ({ event }) => state.set(withEvent(state.get(), event ?? {})), signal)
      // A proxy can end a response cleanly although the server has failed.
      if (!state.get().result) throw unreachable()
      state.set({ ...state.get(), finished: true })
    } catch (error) {
      const failure = state.get().result?.failure
      state.set({ ...state.get(), error: Object.assign(toApiError(error), { failure }), finished: true })
    }
    return state.get()
  }
  return { state, outcome: follow(), again: () => start(method, body, signal) }
}
