import { persistentStore, Store } from '../lib/store'

export type ThemeChoice = 'system' | 'light' | 'dark'

export const themeChoice = persistentStore<ThemeChoice>('muster.theme', 'system')

/** The theme in effect. Whatever draws on a canvas must redraw when it changes. */
export const theme = new Store<'light' | 'dark'>('light')

/** Returns the value of a color in theme.css, such as "accent". */
export const color = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim()

export function followTheme() {
  const system = matchMedia('(prefers-color-scheme: dark)')
  const apply = () => {
    const choice = themeChoice.get()
    const name = choice === 'system' ? (system.matches ? 'dark' : 'light') : choice
    document.documentElement.dataset.theme = name
    theme.set(name)
  }
  system.addEventListener('change', apply)
  themeChoice.subscribe(apply)
  apply()
}
