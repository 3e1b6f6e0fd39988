import { useEffect } from 'react'
import { useUser } from '../../api/permissions'
import { Store, useStore } from '../../lib/store'
import { toast } from '../../ui/Toasts'

/** Drafts may contain Secrets, so they are kept only in memory. */
const drafts = new Store<Record<string, unknown>>({})

addEventListener('beforeunload', (event) => {
  if (Object.values(drafts.get()).some(Boolean)) event.preventDefault()
})

/** Unsaved input, which survives navigation and a new login. The browser asks before it closes or reloads the tab. */
export function useDraft<Draft>(name: string) {
  const user = useUser()
  const key = `${user.data?.username} ${name}`
  useEffect(
    () => () => {
      if (drafts.get()[key]) toast('Your changes are not applied. The editor keeps them until you close this tab.')
    },
    [key],
  )
  const setDraft = (draft: Draft | undefined) => drafts.set({ ...drafts.get(), [key]: draft })
  return { ready: !!(user.data ?? user.error), draft: useStore(drafts)[key] as Draft | undefined, setDraft }
}
