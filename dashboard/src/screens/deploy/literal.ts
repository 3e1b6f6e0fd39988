// In a container's command and variables, Kubernetes expands $(NAME) and turns $$ into $.

const special = /\$\$|\$\([^)]*\)/g

/** Kubernetes leaves a single $ before a name alone, as in $HOME or ${HOME}. */
const unsafe = /(?<=\$)\$|\$(?![\w{])/g

/** Returns the text that the form shows for a stored value. */
export const shown = (stored: string) => stored.replace(special, (part) => (part === '$$' ? '$' : part))

/** Returns the parts of a stored value that Kubernetes tries to expand, such as $(POD_IP). */
export const references = (stored: string) => [...(stored.match(special) ?? [])].filter((part) => part !== '$$')

/** Returns the value to store, so that the container receives text as it is. Only the kept references still expand. */
export function literal(text: string, kept: string[] = []): string {
  const [reference, ...others] = kept
  if (reference === undefined) return text.replace(unsafe, () => '$$')
  return text
    .split(reference)
    .map((part) => literal(part, others))
    .join(reference)
}
