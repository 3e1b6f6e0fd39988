import { useCallback } from 'react'
import { useSearch } from 'wouter'
import { navigate } from 'wouter/use-browser-location'

/** Changes query parameters of the current URL. An empty value removes its parameter. */
export function setParameters(changes: Record<string, string>, { replace = true } = {}) {
  const url = new URL(location.href)
  for (const [name, value] of Object.entries(changes)) {
    if (value) url.searchParams.set(name, value)
    else url.searchParams.delete(name)
  }
  navigate(url.pathname + url.search, { replace })
}

/** State that lives in a query parameter, so that every view has a URL. */
export function useParameter(name: string, fallback = ''): [string, (value: string) => void] {
  useSearch()
  const set = useCallback(
    (value: string) => setParameters({ [name]: value === fallback ? '' : value }),
    [name, fallback],
  )
  return [new URLSearchParams(location.search).get(name) ?? fallback, set]
}

/** The namespace that the user has selected. It is empty for all namespaces. */
export const useNamespace = () => useParameter('ns')[0]
