import type { Pod as PodObject } from 'kubernetes-types/core/v1'
import { SquareTerminal } from 'lucide-react'
import type { ReactNode } from 'react'
import { useParams } from 'wouter'
import { query } from '../../api/http'
import { type Ref, useObject } from '../../api/objects'
import { useRow } from '../../api/views'
import { useParameter } from '../../lib/url'
import { Events } from '../../objects/Events'
import { Conditions, Metadata } from '../../objects/Metadata'
import { ObjectMenu } from '../../objects/ObjectMenu'
import { ObjectYaml } from '../../objects/ObjectYaml'
import { ObjectProblems } from '../../objects/Problems'
import { dock } from '../../shell/dockState'
import { Button } from '../../ui/Button'
import { Page, Tabs } from '../../ui/Page'
import { Loaded, Notice } from '../../ui/States'
import { Status } from '../../ui/Status'
import { LogView } from '../logs/LogView'
import { Containers } from './Containers'
import { FormerPod } from './FormerPod'
import { Placement } from './Placement'
import { Origin, Summary, Volumes } from './Summary'
import { defaultContainer, execPermission, refOf } from './status'
import { Usage } from './Usage'
import './pods.css'

type Tab = [id: string, label: string, content: ReactNode]

function Overview({ pod }: { pod: PodObject }) {
  const ref = refOf(pod)
  const scheduled = !!pod.spec?.nodeName
  const { phase, message } = pod.status ?? {}
  return (
    <>
      <ObjectProblems object={ref} />
      {message && <Notice tone={phase === 'Failed' ? 'warn' : 'info'}>{message}</Notice>}
      {!scheduled && <Placement pod={pod} />}
      <Containers pod={pod} />
      {scheduled && <Usage object={ref} pod={pod} />}
      <Events object={ref} />
      <div className="columns pod-columns">
        <Summary pod={pod} />
        <Metadata object={pod} />
      </div>
      <Volumes pod={pod} />
      <div className="columns pod-columns">
        {scheduled && <Placement pod={pod} />}
        <Conditions object={pod} />
      </div>
    </>
  )
}

export default function Pod() {
  const { namespace, name } = useParams<{ namespace: string; name: string }>()
  const ref: Ref = { resource: 'pods', namespace, name }
  const remote = useObject<PodObject>(ref)
  const pod = remote.data
  const { row } = useRow(ref)
  const [tab] = useParameter('tab')
  const finished = pod?.status?.phase === 'Succeeded' || pod?.status?.phase === 'Failed'
  const logs = <LogView source={{ namespace, pod: name }} fill />
  return (
    <Page
      title={name}
      parents={[
        ['Pods', '/pods'],
        [namespace, `/pods${query({ ns: namespace })}`],
      ]}
      fill={tab === 'logs'}
      badge={
        row && (
          <Status health={row.health} variant="badge">
            {row.status}
          </Status>
        )
      }
      description={pod && <Origin pod={pod} />}
      actions={
        pod && (
          <>
            <Button
              icon={SquareTerminal}
              disabled={finished || !pod.spec?.nodeName}
              needs={execPermission(ref)}
              onPress={() => dock({ type: 'terminal', namespace, pod: name, container: defaultContainer(pod) })}
            >
              Terminal
            </Button>
            <ObjectMenu object={ref} />
          </>
        )
      }
    >
      <Loaded remote={remote} lines={6}>
        {(pod) => (
          <>
            {!pod && tab === 'logs' && <Notice>This pod does not exist. Its logs remain until they expire.</Notice>}
            <Tabs
              tabs={[
                [
                  'overview',
                  'Overview',
                  pod ? <Overview key="pod" pod={pod} /> : <FormerPod key="none" object={ref} />,
                ],
                ['logs', 'Logs', logs],
                ...(pod ? [['yaml', 'YAML', <ObjectYaml key="yaml" object={pod} />] satisfies Tab] : []),
              ]}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}
