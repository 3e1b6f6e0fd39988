import { useEffect } from 'react'
import { Store, useStore } from '../lib/store'
import { rpc } from './http'
import type { session as messages } from './messages'
import { useLoad } from './remote'
import { session } from './session'

/** The user who is logged in, or undefined until the server has responded. */
export const account = new Store<messages.GetAccountResponse | undefined>(undefined)

/** Keeps the account current, also if another tab logs in as another user. */
export function useFollowAccount() {
  const token = useStore(session)?.token
  const { data } = useLoad(token ?? null, (signal) => rpc('muster.session.v1.UserService/GetAccount', {}, signal), {
    refresh: 60_000,
    keepWhile: 'account',
  })
  useEffect(() => account.set(data), [data])
}
