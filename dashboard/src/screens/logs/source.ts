/** A pod, a workload with its kind, the pods with some labels, or else the whole namespace. */
export interface LogSource {
  namespace: string
  pod?: string
  kind?: string
  workload?: string
  labelSelector?: string
  /** Names the pods of the label selector. */
  title?: string
}

export type LogFilters = Partial<Record<'search' | 'container' | 'level', string>>
