import type { Container, ContainerStateTerminated, EnvVar, Pod, Probe } from 'kubernetes-types/core/v1'
import { ScrollText, SquareTerminal } from 'lucide-react'
import type { ReactNode } from 'react'
import { query } from '../../api/http'
import type { Ref } from '../../api/objects'
import { useLoad } from '../../api/remote'
import { count, formatBytes, formatCores, parseQuantity } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { dock } from '../../shell/dockState'
import { Button, ButtonLink } from '../../ui/Button'
import { Card, Facts } from '../../ui/Page'
import { Status, Tag } from '../../ui/Status'
import { Age } from '../../ui/Time'
import { LineText } from '../logs/LogLine'
import { type Line, printable, toLine } from '../logs/lines'
import { search } from '../logs/useLogs'
import { Reference } from './Summary'
import { acceptsShell, containersOf, describeExit, execPermission, type PodContainer, refOf, stateOf } from './status'

export const Exit = ({ exit }: { exit: ContainerStateTerminated }) => (
  <>
    {describeExit(exit)}{' '}
    <span className="muted">
      {exit.finishedAt && '· '}
      <Age time={exit.finishedAt} suffix=" ago" />
    </span>
    {exit.message && <pre className="pod-text muted">{printable(exit.message)}</pre>}
  </>
)

/** The last lines that a container wrote before it failed. They are omitted if the user may not read logs. */
function LastLines({ pod, container, exit }: { pod: Ref; container: string; exit: ContainerStateTerminated }) {
  // The times of a termination are rounded down to seconds.
  const until = exit.finishedAt && new Date(Date.parse(exit.finishedAt) + 1000).toISOString()
  const selection = { namespace: pod.namespace, pod: pod.name, container, since: exit.startedAt, until, tail: 5 }
  const { data } = useLoad(until ? selection : null, async (signal) => {
    const lines: Line[] = []
    await search(selection, (response) => lines.push(...response.lines.map(toLine)), signal)
    return lines
  })
  if (!data?.length) return null
  return (
    <figure className="pod-output">
      <figcaption className="muted small">Last lines before the container failed</figcaption>
      {data.map((line) => (
        <pre key={line.id} className={`pod-text ${line.level}`}>
          <LineText line={line} search="" />
        </pre>
      ))}
    </figure>
  )
}

function describeProbe(probe: Probe | undefined) {
  if (!probe) return undefined
  const { httpGet, tcpSocket, grpc, exec, periodSeconds } = probe
  const check =
    (httpGet && `GET ${httpGet.path ?? '/'} on port ${httpGet.port}`) ||
    (tcpSocket && `TCP port ${tcpSocket.port}`) ||
    (grpc && `gRPC port ${grpc.port}`) ||
    exec?.command?.join(' ')
  return `${check}, every ${periodSeconds}s`
}

function describeResource({ resources }: Container, name: string) {
  const format = name === 'cpu' ? formatCores : formatBytes
  const [request, limit] = [resources?.requests, resources?.limits].map(
    (list) => list?.[name] && format(parseQuantity(list[name])),
  )
  return `${request ? `${request} requested` : 'No request'}, ${limit ? `limit ${limit}` : 'no limit'}`
}

/** A variable's value or its source. Secrets are never read. */
function Value({ variable: { value, valueFrom = {} }, namespace }: { variable: EnvVar; namespace?: string }) {
  const { secretKeyRef, configMapKeyRef, fieldRef, resourceFieldRef } = valueFrom
  const source = secretKeyRef ?? configMapKeyRef
  if (source) {
    return (
      <span className="muted">
        {secretKeyRef ? 'Hidden: key' : 'Key'} {source.key} of{' '}
        <Reference kind={secretKeyRef ? 'Secret' : 'ConfigMap'} namespace={namespace} name={source.name} />
      </span>
    )
  }
  const field = fieldRef?.fieldPath ?? resourceFieldRef?.resource
  return field ? <span className="muted">From {field}</span> : <code className="pod-text">{value}</code>
}

function Environment({ spec, namespace }: { spec: Container; namespace?: string }) {
  const facts = new Map<string, ReactNode>()
  for (const { secretRef, configMapRef, prefix = '' } of spec.envFrom ?? []) {
    const name = (secretRef ?? configMapRef)?.name
    const all = (
      <div className="muted">
        All keys of <Reference kind={secretRef ? 'Secret' : 'ConfigMap'} namespace={namespace} name={name} />
      </div>
    )
    facts.set(
      `${prefix}*`,
      <>
        {facts.get(`${prefix}*`)}
        {all}
      </>,
    )
  }
  for (const variable of spec.env ?? []) facts.set(variable.name, <Value variable={variable} namespace={namespace} />)
  if (facts.size === 0) return null
  return (
    <details className="disclosure">
      <summary>Environment</summary>
      <Facts facts={[...facts]} />
    </details>
  )
}

function ContainerItem({ pod, container }: { pod: Pod; container: PodContainer }) {
  const { spec, status, role } = container
  const ref = refOf(pod)
  const { health, word, detail } = stateOf(container)
  const { running, terminated } = status?.state ?? {}
  const previous = status?.lastState?.terminated
  const exit = terminated ?? previous
  const command = [...(spec.command ?? []), ...(spec.args ?? [])].join(' ')
  const ports = spec.ports?.map((port) => `${port.containerPort}/${port.protocol}${port.name ? ` (${port.name})` : ''}`)
  return (
    <li className="pod-container">
      <div className="row">
        <div className="row wrap grow">
          <h3>{spec.name}</h3>
          {role && <Tag>{role}</Tag>}
          <Status health={health}>{word}</Status>
          <span className="muted">
            {running && 'started '}
            <Age time={running?.startedAt} suffix=" ago" />
            {!!status?.restartCount && `${running ? ', ' : ''}${count(status.restartCount, 'restart')}`}
          </span>
        </div>
        <ButtonLink
          variant="quiet"
          icon={ScrollText}
          label={`Logs of the container ${spec.name}`}
          href={objectLink(ref) + query({ tab: 'logs', container: spec.name })}
        />
        <Button
          variant="quiet"
          icon={SquareTerminal}
          label={`Open a shell in ${spec.name}`}
          disabled={!acceptsShell(container)}
          needs={execPermission(ref)}
          onPress={() =>
            dock({ type: 'terminal', namespace: ref.namespace ?? '', pod: ref.name, container: spec.name })
          }
        />
      </div>
      {detail && <p className="pod-text">{detail}</p>}
      {!!exit?.exitCode && !status?.ready && <LastLines pod={ref} container={spec.name} exit={exit} />}
      <div className="columns pod-columns">
        <Facts
          facts={[
            ['Termination', terminated && <Exit exit={terminated} />],
            ['Last termination', previous && !terminated && <Exit exit={previous} />],
            ['Image', spec.image],
            ['Command', command && <code className="pod-text">{command}</code>],
            ['Ports', ports?.join(', ')],
          ]}
        />
        <Facts
          facts={[
            ['CPU', role !== 'Debug' && describeResource(spec, 'cpu')],
            ['Memory', role !== 'Debug' && describeResource(spec, 'memory')],
            ['Startup probe', describeProbe(spec.startupProbe)],
            ['Readiness probe', describeProbe(spec.readinessProbe)],
            ['Liveness probe', describeProbe(spec.livenessProbe)],
          ]}
        />
      </div>
      <Environment spec={spec} namespace={ref.namespace} />
    </li>
  )
}

export const Containers = ({ pod }: { pod: Pod }) => (
  <Card title="Containers" flush>
    <ul>
      {containersOf(pod).map((container) => (
        <ContainerItem key={container.spec.name} pod={pod} container={container} />
      ))}
    </ul>
  </Card>
)
