import { Link } from 'wouter'
import type { view } from '../../api/messages'
import { count } from '../../lib/format'
import { objectLink } from '../../lib/links'
import { Card, Facts, SimpleTable } from '../../ui/Page'
import { Prose } from '../../ui/Prose'
import { Notice } from '../../ui/States'
import { Status } from '../../ui/Status'

export const Commit = ({ id }: { id: string }) => <code title={id}>{id.slice(0, 7)}</code>

const link = (object: view.Reference) => (
  <Link className="link" href={objectLink(object)}>
    {object.kind} {object.name}
  </Link>
)

export const directory = ({ path }: view.GitTarget) => (path === '.' ? 'Repository root' : path)

const state = ({ health, state }: view.GitTarget | view.GitSource) => <Status health={health}>{state}</Status>

function Targets({ git: { targets, source }, nested }: { git: view.GitSource; nested: boolean }) {
  const prune = `muster git prune ${source?.name} -n ${source?.namespace}`
  const notes = ({ messages, held }: view.GitTarget) => {
    const texts = new Set(messages)
    if (held > 0) texts.add(`${count(held, 'object')} left the repository. To review the deletion, run \`${prune}\`.`)
    if (texts.size === 0) return <span className="muted project-none">–</span>
    return [...texts].map((text) => (
      <p key={text} className="muted project-note">
        <Prose>{text}</Prose>
      </p>
    ))
  }
  return (
    <div className="project-table project-targets">
      <SimpleTable
        label="Targets"
        rows={targets}
        rowKey={({ path }) => path}
        columns={[
          ['Directory', directory],
          ['State', state],
          ['Deploys', ({ project, kind }) => (project && !nested ? link(project) : kind)],
          ['Last change', ({ commit }) => commit && <Commit id={commit} />],
          ['Notes', notes],
        ]}
      />
    </div>
  )
}

/** A Git source. It is nested on the page of one of its Compose projects. */
export function Source({ git, nested }: { git: view.GitSource; nested: boolean }) {
  const commit = git.commit && (
    <>
      <Commit id={git.commit} /> {git.subject}
    </>
  )
  return (
    <Card title="Repository" flush>
      <div className="card-body">
        {git.failure && (
          <Notice tone="warn">
            New commits are not deployed: <Prose>{git.failure}</Prose>
          </Notice>
        )}
        <Facts
          facts={[
            ['Deployed by', nested && git.source && link(git.source)],
            ['URL', git.url],
            ['Follows', git.ref || 'The default branch'],
            ['Latest commit', commit || 'Not fetched yet'],
            ['Sync', state(git)],
            ['Runner', !nested && git.runner && link(git.runner)],
          ]}
        />
      </div>
      {git.targets.length > 0 && <Targets git={git} nested={nested} />}
    </Card>
  )
}
