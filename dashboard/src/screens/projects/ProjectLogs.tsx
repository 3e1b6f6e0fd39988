import { ScrollText } from 'lucide-react'
import type { view } from '../../api/messages'
import { useParameter } from '../../lib/url'
import { Select } from '../../ui/Field'
import { Card } from '../../ui/Page'
import { Empty } from '../../ui/States'
import { LogView } from '../logs/LogView'
import { type Project, serviceName } from './project'

function workloadChoice(text: string, object: view.Reference | undefined) {
  if (!object) return undefined
  const { namespace, kind, name } = object
  return { id: `${namespace}/${kind}/${name}`, text, source: { namespace, kind, workload: name } }
}

export function ProjectLogs({ project }: { project: Project }) {
  const { name, podSelector, services, git } = project
  const [selected, select] = useParameter('service')
  const namespace = services[0]?.object?.namespace ?? project.namespace
  const all = { id: '', text: 'All services', source: { namespace, labelSelector: podSelector, title: name } }
  const choices = [
    podSelector ? all : undefined,
    ...services.map((service) => workloadChoice(serviceName(project, service), service.object)),
    workloadChoice('Git runner (deployment log)', git?.runner),
  ].filter((choice) => !!choice)
  const choice = choices.find(({ id }) => id === selected) ?? choices[0]
  if (!choice) {
    return (
      <Card>
        <Empty icon={ScrollText} title="No services have logs" />
      </Card>
    )
  }
  return (
    <>
      <div className="row project-service-picker">
        <Select
          label="Service"
          value={choice.id}
          onChange={select}
          options={choices.map(({ id, text }) => [id, text])}
        />
      </div>
      <LogView source={choice.source} fill />
    </>
  )
}
