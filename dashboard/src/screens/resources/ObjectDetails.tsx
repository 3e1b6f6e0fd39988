import type { ConfigMap } from 'kubernetes-types/core/v1'
import { ArrowRight, Pencil, SearchX } from 'lucide-react'
import { Link } from 'wouter'
import { useResource } from '../../api/discovery'
import { query } from '../../api/http'
import { type KubeObject, named, useObject } from '../../api/objects'
import { cellOf, useProblems, useTable } from '../../api/views'
import { detailsLink, editLink, listLink, objectLink } from '../../lib/links'
import { useObjectRef } from '../../lib/url'
import { ChangeList } from '../../objects/Changes'
import { Events } from '../../objects/Events'
import { Conditions, Metadata } from '../../objects/Metadata'
import { ObjectMenu } from '../../objects/ObjectMenu'
import { ObjectYaml } from '../../objects/ObjectYaml'
import { ObjectProblems, RowStatus } from '../../objects/Problems'
import { ButtonLink } from '../../ui/Button'
import { Card, Facts, Page, SimpleTable, Tabs } from '../../ui/Page'
import { Empty, Loaded } from '../../ui/States'
import { Age } from '../../ui/Time'
import { pluralKind } from './categories'
import { DataEntries } from './DataEntries'
import './resources.css'

/** The labels by which a Service selects its pods. */
const podSelector = (object: KubeObject) =>
  Object.entries((object as { spec?: { selector?: Record<string, string> } }).spec?.selector ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(',')

export default function ObjectDetails() {
  const ref = useObjectRef()
  const { resource, namespace, name } = ref
  const remote = useObject(ref)
  const type = useResource(resource).data
  const table = useTable({ resource, namespace, fieldSelector: named(name), limit: 1 }).data
  const row = table?.rows[0]
  const problems = useProblems(namespace ?? null).data?.problems
  const selector = resource === 'services' && remote.data && podSelector(remote.data)
  const pods = useTable(
    selector ? { resource: 'pods', namespace, labelSelector: selector, sort: 'health', limit: 8 } : null,
  ).data
  const allPods = (
    <Link className="link small" href={`/resources/pods${query({ ns: namespace, selector: selector || '' })}`}>
      Open the list
    </Link>
  )

  const summary = (object: KubeObject) => (
    <div className="details">
      <div className="stack">
        <ObjectProblems object={ref} />
        {resource === 'configmaps' || resource === 'secrets' ? (
          <DataEntries object={object as ConfigMap} />
        ) : (
          !!row?.cells.length && (
            <Card title="Summary">
              <Facts facts={table?.columns.map(({ name }, i) => [name, row.cells[i]?.replace(/^<none>$/, '')]) ?? []} />
            </Card>
          )
        )}
        {pods && (
          <Card title="Selected pods" note={pods.total.toLocaleString('en')} actions={allPods} flush>
            {pods.total === 0 && <p className="card-body muted">No pod matches the selector.</p>}
            {pods.total > 0 && (
              <SimpleTable
                label="Selected pods"
                rows={pods.rows}
                rowKey={({ object }) => object?.name ?? ''}
                columns={[
                  [
                    'Name',
                    ({ object }) =>
                      object && (
                        <Link className="link" href={objectLink(object)}>
                          {object.name}
                        </Link>
                      ),
                  ],
                  ['Status', (row) => <RowStatus row={row} />],
                  ['IP address', (row) => cellOf(pods, row, 'IP')],
                ]}
              />
            )}
          </Card>
        )}
        <Conditions object={object} />
        <Events object={ref} />
      </div>
      <Metadata object={object} />
    </div>
  )
  const changes = (
    <Card flush>
      <ChangeList object={ref} />
    </Card>
  )
  const actions = remote.data && (
    <>
      {objectLink(ref) !== detailsLink(ref) && (
        <ButtonLink icon={ArrowRight} href={objectLink(ref)}>
          Open {type?.kind}
        </ButtonLink>
      )}
      {resource === 'customresourcedefinitions.apiextensions.k8s.io' && (
        <ButtonLink icon={ArrowRight} href={listLink(name)}>
          List objects
        </ButtonLink>
      )}
      <ButtonLink icon={Pencil} href={editLink(ref)} needs={{ verb: 'update', ...ref }}>
        Edit
      </ButtonLink>
      <ObjectMenu object={ref} />
    </>
  )
  return (
    <Page
      title={name}
      parents={[
        ['Resources', '/resources'],
        [type ? pluralKind(type) : resource, `/resources/${resource}`],
        ...(namespace ? [[namespace, `/resources/${resource}${query({ ns: namespace })}`] as [string, string]] : []),
      ]}
      badge={row && <RowStatus problems={problems} row={row} variant="badge" />}
      description={
        remote.data && (
          <>
            {type?.kind} · created <Age time={remote.data.metadata?.creationTimestamp} suffix=" ago" />
          </>
        )
      }
      actions={actions}
    >
      <Loaded remote={remote}>
        {(object) =>
          object ? (
            <Tabs
              tabs={[
                ['overview', 'Overview', summary(object)],
                ['changes', 'Changes', changes],
                ['yaml', 'YAML', <ObjectYaml key="yaml" object={object} />],
              ]}
            />
          ) : (
            <>
              <Empty icon={SearchX} title={`This ${type?.kind ?? 'object'} does not exist`}>
                Check the name and the namespace. If it was deleted, the deletion is listed below.
              </Empty>
              {changes}
            </>
          )
        }
      </Loaded>
    </Page>
  )
}
