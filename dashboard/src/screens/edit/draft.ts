import { useEffect } from 'react'
import { useUser } from '../../api/permissions'
import { Store, useStore } from '../../lib/store'
import { toast } from '../../ui/Toasts'

/** Drafts may contain Secrets, so they are kept only in memory. */
const drafts = new Store<Record<string, unknown>>({})

/** The drafts that the user has deployed, which are kept in case the deployment fails. */
const submitted = new WeakSet<object>()

addEventListener('beforeunload', (event) => {
  if (Object.values(drafts.get()).some(Boolean)) event.preventDefault()
})

/** Unsaved input, which survives navigation and a new login. The browser asks before it closes or reloads the tab. */
export function useStoredDraft<Draft>(name: string) {
  const user = useUser()
  const key = `${user.data?.username} ${name}`
  const setDraft = (draft: Draft | undefined) => drafts.set({ ...drafts.get(), [key]: draft })
  const draft = useStore(drafts)[key] as Draft | undefined
  // A slow deployment must not discard what the user has entered since it started.
  const discard = () => {
    if (drafts.get()[key] === draft) setDraft(undefined)
  }
  return { key, ready: !!(user.data ?? user.error), draft, setDraft, discard }
}

/** The draft of the current page. A user who leaves the page is reminded of it. */
export function useDraft<Draft>(name: string) {
  const { key, ...stored } = useStoredDraft<Draft>(name)
  useEffect(
    () => () => {
      const left = drafts.get()[key]
      if (left && !submitted.has(left))
        toast('Your changes are not applied. The editor keeps them until you close this tab.')
    },
    [key],
  )
  const markSubmitted = () => {
    if (stored.draft) submitted.add(stored.draft)
  }
  return { ...stored, markSubmitted }
}
