import { toApiError } from '../../api/errors'
import { deleteObject, findObject, getObject, type KubeObject, type Ref } from '../../api/objects'
import { allowed, describeDenial } from '../../api/permissions'
import { isSecret } from '../../objects/secrets'
import { declaredPart } from '../../objects/yaml'
import { apply, type Outcome } from './apply'
import { titleOf } from './manifests'
import { type Conflict, equal, merge } from './merge'
import { replacement } from './objects'

/** The declared part of the user's version of an object, and the version from which it began. A new object has no base. */
export interface Edit {
  ref: Ref
  base?: KubeObject
  mine: KubeObject
}

export interface Saved extends Outcome {
  /** The edits, merged with the latest versions and based on them. */
  edits: Edit[]
  conflicts: (Conflict & { object: string; secret: boolean })[]
  /** Whether another client has changed one of the objects. */
  merged: boolean
}

const attempts = 8

async function rebase({ ref, base, mine }: Edit) {
  const latest = await (base ? getObject(ref) : findObject(ref))
  const [old, theirs] = [base, latest].map((object) => object && declaredPart(object))
  const { merged = mine, conflicts } = merge(old, mine, theirs)
  return {
    edit: { ref, base: latest, mine: merged },
    conflicts: conflicts.map((conflict) => ({ ...conflict, object: titleOf(mine), secret: isSecret(mine) })),
    changed: !equal(old, theirs),
    replaced: latest?.metadata?.uid !== base?.metadata?.uid,
  }
}

/**
 * Applies the user's changes to the latest versions, in one transaction. Only a dry run may overwrite a concurrent
 * change; otherwise the result is then undefined.
 */
export async function save(edits: Edit[], dryRun: boolean): Promise<Saved | undefined> {
  for (let attempt = 1; ; attempt++) {
    const all = await Promise.all(edits.map(rebase))
    const conflicts = all.flatMap(({ conflicts }) => conflicts)
    if (!dryRun && (conflicts.length > 0 || all.some(({ replaced }) => replaced))) return undefined
    const objects = all.map(({ edit: { base, mine } }) => (base ? replacement(mine, base) : mine))
    try {
      const outcome = objects.length > 0 ? await apply(objects, { dryRun }) : { changes: [], warnings: [] }
      return { ...outcome, edits: all.map(({ edit }) => edit), conflicts, merged: all.some(({ changed }) => changed) }
    } catch (error) {
      if (toApiError(error).code !== 409 || attempt === attempts) throw error
    }
  }
}

/** Throws unless the user may delete an object, and no other client has changed it. It returns the latest version. */
export async function checkDeletion({ ref, mine }: Edit): Promise<KubeObject | undefined> {
  const permission = { verb: 'delete', ...ref }
  if (!(await allowed(permission))) throw new Error(describeDenial(permission))
  const latest = await findObject(ref)
  if (!latest || equal(declaredPart(latest), mine)) return latest
  throw new Error(`Another client has changed the ${titleOf(mine)}. Discard your changes, and edit it again.`)
}

export async function remove(edit: Edit) {
  const { uid, resourceVersion } = (await checkDeletion(edit))?.metadata ?? {}
  if (uid) await deleteObject(edit.ref, { uid, resourceVersion })
}
