import { FilePlus, X } from 'lucide-react'
import { useState } from 'react'
import type { project } from '../../../api/messages'
import { Button } from '../../../ui/Button'
import { Checkbox, Field, TextArea } from '../../../ui/Field'
import { type ComposeForm, isRepeated, type TextFile } from './composeForm'
import type { FormState } from './form'
import { DomainsField, FlagFields, Folded } from './ProjectFields'

interface Props {
  state: FormState<ComposeForm>
  /** The result of the last dry run. */
  found?: project.Result
}

/** rejected says whether the user's last review has failed. */
function VariableFields({ state: { form, change, field }, found, rejected }: Props & { rejected: boolean }) {
  const [visible, setVisible] = useState(false)
  const [hadEnv] = useState(form.env !== '')
  const missing = new Map(found?.missingVariables.map(({ name, required }) => [name, required]))
  const values = new Map(Object.entries(form.variables))
  const names = [...new Set([...missing.keys(), ...values.keys()])].sort()
  const hint = (name: string) => {
    if (!missing.has(name)) return 'Overrides the .env file.'
    return missing.get(name) ? 'The file requires this variable.' : 'The file uses this variable without a default.'
  }
  return (
    <div className="deploy-fields">
      {names.map((name) => (
        <Field
          key={name}
          label={name}
          type={visible ? 'text' : 'password'}
          autoComplete={visible ? 'off' : 'new-password'}
          value={values.get(name) ?? ''}
          hint={hint(name)}
          error={rejected && missing.get(name) && !values.get(name) ? hint(name) : undefined}
          onChange={(value) => change({ variables: { ...form.variables, [name]: value } })}
        />
      ))}
      {(names.length > 0 || hadEnv) && (
        <Checkbox checked={visible} onChange={setVisible}>
          Show the values{hadEnv && ' and the .env file'}
        </Checkbox>
      )}
      {(visible || !hadEnv) && (
        <TextArea
          label="Variables"
          placeholder="NAME=value"
          hint="Optional. Type or paste a .env file. The cluster stores your files and variables in a Secret."
          {...field('env')}
        />
      )}
    </div>
  )
}

function FileFields({ state: { form, change } }: Props) {
  const { files } = form
  const replace = (index: number, file: TextFile) => change({ files: files.with(index, file) })
  return (
    <div className="deploy-fields">
      {files.map((file, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: the path changes while the user types.
        <fieldset key={index} className="deploy-file" aria-label={`File ${index + 1}`}>
          <Field
            label="Path"
            placeholder="config/nginx.conf"
            value={file.path}
            error={isRepeated(file, files) ? 'Another file has this path.' : undefined}
            onChange={(path) => replace(index, { ...file, path })}
          />
          <Button
            variant="quiet"
            icon={X}
            label="Remove the file"
            onPress={() => change({ files: files.toSpliced(index, 1) })}
          />
          <TextArea label="Content" value={file.text} onChange={(text) => replace(index, { ...file, text })} />
        </fieldset>
      ))}
      <div className="row">
        <Button icon={FilePlus} onPress={() => change({ files: [...files, { path: '', text: '' }] })}>
          Add a file
        </Button>
        <span className="muted small grow">For relative paths in volumes, configs, secrets and env_file.</span>
      </div>
    </div>
  )
}

export const ComposeFields = ({ state, found, rejected }: Props & { rejected: boolean }) => (
  <>
    <VariableFields state={state} found={found} rejected={rejected} />
    <FileFields state={state} />
    <div className="deploy-fields">
      <DomainsField field={state.field} />
    </div>
    <Folded title="More options" note="Profiles, skipped services, node, new images">
      <FlagFields field={state.field} profiles={found?.profiles} />
      <Checkbox {...state.checkbox('pull')}>Check each tag for a new image (--pull always)</Checkbox>
      <Checkbox {...state.checkbox('removeOrphans')}>
        Remove the services that have left the file, and keep their volumes (--remove-orphans)
      </Checkbox>
      <Checkbox {...state.checkbox('ignoreLocalChanges')}>
        Keep a volume's data although the files that it was filled with have changed (--ignore-local-changes)
      </Checkbox>
    </Folded>
  </>
)
