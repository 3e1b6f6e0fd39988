import { Box, Folder, Globe, HardDrive, KeyRound, type LucideIcon, Network } from 'lucide-react'
import type { KubeObject } from '../../api/objects'
import { count } from '../../lib/format'
import { useParameter } from '../../lib/url'
import { withoutSecretValues } from '../../objects/secrets'
import { toYaml } from '../../objects/yaml'
import { CopyButton } from '../../ui/Button'
import { Segmented } from '../../ui/Field'
import { Card } from '../../ui/Page'
import { Tag } from '../../ui/Status'
import type { Form } from './application'

type Part = [kind: string, icon: LucideIcon, title: string, detail: string]

/** The parts of an application in the order in which a request passes through them. */
function parts({ name, namespace, image, port, domain, https, nodePort, replicas, volume, size }: Form): Part[] {
  const secure = https === 'yes'
  const route = secure ? 'The certificate is renewed automatically.' : 'Served by the ingress proxies, without TLS.'
  const access =
    !domain && nodePort === 'yes' ? 'Also exposed as a NodePort on every node.' : 'The address inside the cluster.'
  const updates = volume ? 'Updates restart the pod, to protect its data.' : 'Updates roll out without downtime.'
  return [
    [
      'Ingress',
      Globe,
      domain ? `${secure ? 'https' : 'http'}://${domain}` : 'No domain',
      domain ? route : 'Add a domain to serve a website.',
    ],
    ['Service', Network, `${name || 'app'}.${namespace}.svc:${port}`, access],
    ['Deployment', Box, image || 'Your image', `${count(Number(replicas) || 1, 'pod')}. ${updates}`],
    [
      'PersistentVolumeClaim',
      HardDrive,
      volume ? `${size} GiB at ${volume}` : 'No volume',
      volume ? 'Files survive restarts and updates.' : 'Files are lost when a pod restarts.',
    ],
    ['Secret', KeyRound, 'Secret values', 'Stored apart from the Deployment, and hidden in the YAML view.'],
    ['Namespace', Folder, namespace, 'A new namespace for these objects.'],
  ]
}

export function Preview({ form, objects }: { form: Form; objects: KubeObject[] }) {
  const [view, setView] = useParameter('view', 'summary')
  const yaml = objects.map((object) => toYaml(withoutSecretValues(object))).join('---\n')
  const has = (kind: string) => objects.some((object) => object.kind === kind)
  const options = [
    ['summary', 'Summary'],
    ['yaml', 'YAML'],
  ] as const
  return (
    <Card
      flush
      title="What you get"
      actions={<Segmented label="View" value={view} onChange={setView} options={options} />}
    >
      {view === 'yaml' ? (
        <div className="deploy-yaml">
          {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll it. */}
          <pre tabIndex={0}>{yaml}</pre>
          <CopyButton text={yaml} label="Copy the manifests" />
        </div>
      ) : (
        <ol className="deploy-chain deploy-parts">
          {parts(form)
            .filter(([kind]) => has(kind) || (kind !== 'Namespace' && kind !== 'Secret'))
            .map(([kind, Icon, title, detail]) => (
              <li key={kind} className={has(kind) ? '' : 'waiting'}>
                <span className="deploy-mark">
                  <Icon />
                </span>
                <div className="grow">
                  <strong>{title}</strong>
                  <p className="muted">{detail}</p>
                </div>
                {has(kind) && <Tag>{kind === 'PersistentVolumeClaim' ? 'PVC' : kind}</Tag>}
              </li>
            ))}
        </ol>
      )}
    </Card>
  )
}
