import type { PodSpec } from 'kubernetes-types/core/v1'
import { ArrowDown, ArrowUp, Download, PanelBottom, Pause, Play, ScrollText, WrapText } from 'lucide-react'
import { useCallback, useMemo, useState } from 'react'
import { toApiError } from '../../api/errors'
import { during } from '../../api/history'
import type { TimeRange } from '../../api/metrics'
import { type KubeObject, useObject } from '../../api/objects'
import { sentence } from '../../lib/format'
import { workloadKinds } from '../../lib/links'
import { persistentStore, useStore } from '../../lib/store'
import { useParameter, useSettled } from '../../lib/url'
import { dock } from '../../shell/dockState'
import { Button } from '../../ui/Button'
import { SearchField, Select } from '../../ui/Field'
import { Empty, Failure, Loading, Notice, Stale } from '../../ui/States'
import { toast } from '../../ui/Toasts'
import { download } from './download'
import { LogList } from './LogList'
import { type Line, patternOf, reaches } from './lines'
import type { LogFilters, LogSource } from './source'
import { useLogs } from './useLogs'
import './logs.css'

interface LogViewProps {
  source: LogSource
  /** A fixed period is not followed. Without a range, all retained lines are available. */
  range?: TimeRange
  /** Takes the remaining height of a flex column. */
  fill?: boolean
  /** The initial filters of a view in the dock. Other views keep their filters in the URL. */
  docked?: LogFilters
}

const wrapLines = persistentStore('muster.logs.wrap', true)

function useFilter(name: keyof LogFilters, docked: LogFilters | undefined) {
  const inUrl = useParameter(name)
  const local = useState(docked?.[name] ?? '')
  return docked ? local : inUrl
}

type Spec = Partial<PodSpec> & { template?: { spec?: Spec }; jobTemplate?: { spec?: Spec } }

const containersOf = (spec: Spec | undefined): string[] =>
  spec?.template || spec?.jobTemplate
    ? containersOf((spec.template ?? spec.jobTemplate)?.spec)
    : [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map(({ name }) => name)

/** The containers that the source declares, and those that have lines. */
function useContainers({ namespace, pod, kind, workload }: LogSource, lines: Line[] | undefined, selected: string) {
  const resource = pod ? 'pods' : Object.keys(workloadKinds).find((id) => workloadKinds[id] === kind)
  const ref = { resource: resource ?? '', namespace, name: pod || workload || '' }
  const { data } = useObject<KubeObject & { spec?: Spec }>(resource ? ref : null)
  return useMemo(() => {
    const names = new Set([...containersOf(data?.spec), ...(selected ? [selected] : [])])
    for (const line of lines ?? []) names.add(line.container)
    return [...names].sort()
  }, [data, lines, selected])
}

/** Runs an action, and reports its failure. */
function usePending(action: () => Promise<void>) {
  const [pending, setPending] = useState(false)
  const onPress = () => {
    setPending(true)
    action()
      .catch((error) => toast(toApiError(error).message, 'error'))
      .finally(() => setPending(false))
  }
  return { pending, onPress }
}

/** The logs of current and former pods. */
export function LogView({ source, range, fill, docked }: LogViewProps) {
  const { namespace, pod, kind, workload, labelSelector } = source
  const [typed, setSearch] = useFilter('search', docked)
  const [container, setContainer] = useFilter('container', docked)
  const [level, setLevel] = useFilter('level', docked)
  const search = useSettled(typed)
  const wrap = useStore(wrapLines)
  const query = {
    namespace,
    pod,
    workloadKind: kind,
    workload,
    labelSelector,
    container,
    pattern: patternOf(search, level),
  }

  // A pause ends when the selection changes.
  const selection = JSON.stringify([query, range, level])
  const [pausedAt, setPausedAt] = useState('')
  if (pausedAt && pausedAt !== selection) setPausedAt('')
  const paused = pausedAt === selection
  const setPaused = useCallback((pause: boolean) => setPausedAt(pause ? selection : ''), [selection])

  const { lines, hasOlder, warnings, key, error, reload, loadOlder } = useLogs(query, range, paused)
  const shown = useMemo(() => (level ? lines?.filter((line) => reaches(line, level)) : lines), [lines, level])
  const containers = useContainers(source, lines, container)
  const live = !range || 'seconds' in range
  const saving = usePending(() => download({ ...query, ...during(range) }, level))
  const paging = usePending(() => {
    setPaused(true)
    return loadOlder()
  })
  const older = hasOlder && (
    <Button variant="quiet" icon={ArrowUp} {...paging}>
      Load older lines
    </Button>
  )
  const origin = (line: Line) => {
    if (!pod && !workload) return line.pod.replace(/-[a-z0-9]{8,10}(-[a-z0-9]{5})$/, '…$1')
    const suffix = pod ? '' : line.pod.slice(line.pod.lastIndexOf('-') + 1)
    return [suffix, containers.length > 1 && !container && line.container].filter(Boolean).join('/')
  }

  return (
    <div className={`log-view ${docked ? '' : 'card'} ${fill ? 'fill' : ''} ${pod || workload ? '' : 'namespace'}`}>
      <div className="card-header">
        <SearchField label="Search text or /regexp/" value={typed} onChange={setSearch} />
        <Select
          label="Level"
          value={level}
          onChange={setLevel}
          options={[
            ['', 'All levels'],
            ['warn', 'Warnings and errors'],
            ['error', 'Errors'],
          ]}
        />
        {(containers.length > 1 || container) && (
          <Select
            label="Container"
            value={container}
            onChange={setContainer}
            options={[['', 'All containers'], ...containers.map((name) => [name, name] as const)]}
          />
        )}
        <div className="log-actions">
          {live && (
            <Button variant="quiet" icon={paused ? Play : Pause} onPress={() => setPaused(!paused)}>
              {paused ? 'Resume' : 'Pause'}
            </Button>
          )}
          <Button
            variant={wrap ? 'secondary' : 'quiet'}
            icon={WrapText}
            label={wrap ? 'Do not wrap lines' : 'Wrap lines'}
            onPress={() => wrapLines.set(!wrap)}
          />
          <Button variant="quiet" icon={Download} label="Download" {...saving} />
          {!docked && (
            <Button
              variant="quiet"
              icon={PanelBottom}
              label="Follow in the dock"
              onPress={() => dock({ type: 'logs', source, filters: { search, container, level } })}
            />
          )}
        </div>
      </div>
      {shown && <Stale error={error} />}
      {!!warnings?.length && (
        <Notice tone="warn">
          {warnings
            .map((warning) =>
              sentence(warning.replace(': it is unreachable or does not respond', ' because the node is unreachable')),
            )
            .join(' ')}
        </Notice>
      )}
      {!shown ? (
        error ? (
          <Failure error={error} retry={reload} />
        ) : (
          <Loading lines={6} />
        )
      ) : shown.length === 0 ? (
        <Empty icon={ScrollText} title={search || level ? 'No lines match' : 'No log lines'} action={older}>
          {range ? 'Earlier lines may exist outside this period.' : 'Older lines may have expired.'}
          {live && !paused && ' New lines appear here as they are written.'}
        </Empty>
      ) : (
        <LogList
          key={key}
          {...{ namespace, origin, search, wrap, paused, setPaused }}
          lines={shown}
          header={older || (range ? 'No older lines in this period' : 'No older lines')}
        />
      )}
      {paused && !!shown?.length && (
        <div className="log-latest">
          <Button icon={ArrowDown} onPress={() => setPaused(false)}>
            {live ? 'Paused. Go to the newest line' : 'Go to the last line'}
          </Button>
        </div>
      )}
    </div>
  )
}
