import { type ReactNode, useState } from 'react'
import { hidden } from '../../objects/secrets'
import { isVariable, type Line, readLines, type Variable, writeLines } from './dotenv'
import { isSecret } from './lines'
import type { Settings } from './settings'
import { VariablesEditor } from './VariablesEditor'

type Texts = Pick<Settings, 'env' | 'secrets'>

function read({ env, secrets }: Texts): Variable[] {
  const variables = (text: string) => readLines(text, 'container').filter(isVariable)
  const secret = (line: Variable) => (line.value === hidden ? { name: line.name, value: '', stored: true } : line)
  return [
    ...variables(env).map((line) => ({ ...line, secret: false })),
    ...variables(secrets).map((line) => ({ ...secret(line), secret: true })),
  ]
}

function write(lines: Line[]): Texts {
  const all = lines.filter(isVariable).map((line) => (line.stored && !line.value ? { ...line, value: hidden } : line))
  const plain = all.filter((line) => !isSecret(line))
  return { env: writeLines(plain, 'container'), secrets: writeLines(all.filter(isSecret), 'container') }
}

interface Props {
  texts: Texts
  errors: Partial<Texts>
  onChange(texts: Texts): void
  hint?: ReactNode
}

/** Edits a container's plain and secret variables in one list. */
export function ContainerVariables({ texts, errors, onChange, hint }: Props) {
  // The texts have neither the order of the rows, nor the rows that are incomplete.
  const [edited, setEdited] = useState<Line[]>([])
  const written = write(edited)
  const isCurrent = written.env === texts.env && written.secrets === texts.secrets
  return (
    <VariablesEditor
      dialect="container"
      lines={isCurrent ? edited : read(texts)}
      onChange={(lines) => {
        setEdited(lines)
        onChange(write(lines))
      }}
      error={errors.env ?? errors.secrets}
      hint={<>Anyone who can view the application can read the values that are not secret. {hint}</>}
    />
  )
}
