import { FilePlus, X } from 'lucide-react'
import type { project } from '../../../api/messages'
import { Button } from '../../../ui/Button'
import { Checkbox, Field, TextArea } from '../../../ui/Field'
import { RegistryLoginButton } from '../RegistryLoginButton'
import { VariablesEditor } from '../VariablesEditor'
import { type ComposeForm, isRepeated, type TextFile, unusedNote } from './composeForm'
import { DomainsEditor } from './DomainFields'
import type { ServiceChoice } from './domains'
import type { FormState } from './form'
import { FlagFields, Folded, variablesHint } from './ProjectFields'

interface Props {
  state: FormState<ComposeForm>
  /** The result of the last dry run. */
  found?: project.Result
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

interface FieldsProps extends Props {
  services: ServiceChoice[]
  /** It is empty while the project's name is unknown. */
  namespace: string
  registry?: string
  /** Whether the user has tried to submit the form, and whether the last review has failed. */
  checked: boolean
  rejected: boolean
}

export const ComposeFields = ({ state, found, services, namespace, registry, checked, rejected }: FieldsProps) => (
  <>
    <div className="deploy-fields">
      <VariablesEditor
        dialect="compose"
        lines={state.form.variables}
        onChange={(variables) => state.change({ variables })}
        missing={found?.missingVariables}
        rejected={rejected}
        noteOf={unusedNote(state.form, state.form.variables)}
        hint={variablesHint}
      />
    </div>
    <div className="deploy-fields">
      <DomainsEditor
        domains={state.form.domains}
        services={services}
        checked={checked}
        onChange={(domains) => state.change({ domains })}
      />
    </div>
    <FileFields state={state} />
    <div className="deploy-fields">
      <RegistryLoginButton namespace={namespace} registry={registry} />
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
