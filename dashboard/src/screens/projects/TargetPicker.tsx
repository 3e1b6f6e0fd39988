import type { ReactNode } from 'react'
import type { Ref } from '../../api/objects'
import { useParameter } from '../../lib/url'
import { Select } from '../../ui/Field'
import type { Project } from './project'
import { directory } from './Source'

interface Props {
  project: Project
  /** Shown if no target has an application. */
  none: ReactNode
  /** The title is the application's name for the user. */
  children(application: Required<Ref>, title: string): ReactNode
}

/** Shows one target of a Git source at a time, because a source can have many. */
export function TargetPicker({ project, none, children }: Props) {
  const [selected, select] = useParameter('target')
  const targets = project.git?.targets.filter(({ application }) => application) ?? []
  const target = targets.find(({ path }) => path === selected) ?? targets[0]
  if (!target?.application) return none
  const { application, path } = target
  return (
    <>
      {targets.length > 1 && (
        <div className="row project-service-picker">
          <Select label="Target" value={path} onChange={select} options={targets.map((t) => [t.path, directory(t)])} />
        </div>
      )}
      {children(application, path === '.' ? project.name : path)}
    </>
  )
}
