import { useState } from 'react'
import { useNamespaces } from '../../shell/NamespacePicker'
import { Checkbox, SearchField, Segmented } from '../../ui/Field'
import { Loaded } from '../../ui/States'
import { type RoleChoice, type StandardRole, standardRoles } from './roles'

interface Props {
  value: RoleChoice
  onChange(value: RoleChoice): void
}

/** With more namespaces than this, the list has a filter. */
const shortList = 12

function Namespaces({ names, value, onChange }: Props & { names: string[] }) {
  const [filter, setFilter] = useState('')
  const toggle = (name: string, checked: boolean) =>
    onChange({
      ...value,
      namespaces: checked ? [...value.namespaces, name] : value.namespaces.filter((other) => other !== name),
    })
  const shown = [...new Set([...names, ...value.namespaces])]
    .filter((name) => name.includes(filter.trim()) || value.namespaces.includes(name))
    .sort((a, b) => Number(a.startsWith('kube-')) - Number(b.startsWith('kube-')) || a.localeCompare(b))
  return (
    <>
      {names.length > shortList && <SearchField label="Find a namespace" value={filter} onChange={setFilter} />}
      <fieldset className="namespace-choices" aria-label="Namespaces">
        {shown.map((name) => (
          <Checkbox key={name} checked={value.namespaces.includes(name)} onChange={(checked) => toggle(name, checked)}>
            {name}
          </Checkbox>
        ))}
      </fieldset>
    </>
  )
}

export function RoleFields({ value, onChange }: Props) {
  const namespaces = useNamespaces()
  return (
    <>
      <fieldset className="role-choices">
        <legend>Role</legend>
        {Object.entries(standardRoles).map(([role, description]) => (
          <label key={role}>
            <input
              type="radio"
              name="role"
              aria-label={role}
              checked={value.role === role}
              onChange={() => onChange({ ...value, role: role as StandardRole })}
            />
            <strong>{role}</strong>
            <span className="muted">{description}</span>
          </label>
        ))}
      </fieldset>
      {value.role !== 'cluster-admin' && (
        <>
          <div className="row">
            <Segmented
              label="Where the role applies"
              value={value.everywhere ? 'all' : 'chosen'}
              onChange={(scope) => onChange({ ...value, everywhere: scope === 'all' })}
              options={[
                ['chosen', 'Chosen namespaces'],
                ['all', 'All namespaces'],
              ]}
            />
          </div>
          {value.everywhere ? (
            <p className="muted">
              This includes kube-system and future namespaces.
              {value.role !== 'view' && ' The user can then take over the cluster.'}
            </p>
          ) : (
            <Loaded remote={namespaces} lines={1}>
              {({ names }) => <Namespaces names={names} value={value} onChange={onChange} />}
            </Loaded>
          )}
        </>
      )}
    </>
  )
}
