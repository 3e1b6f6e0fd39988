import type { StatefulSet } from 'kubernetes-types/apps/v1'
import { Code, Pencil, Trash2 } from 'lucide-react'
import { useEffect } from 'react'
import { Separator } from 'react-aria-components'
import { navigate } from 'wouter/use-browser-location'
import { useResource } from '../api/discovery'
import { query } from '../api/http'
import { deleteObject, getObject, type Ref } from '../api/objects'
import { useLoad } from '../api/remote'
import { detailsLink, editLink, listLink } from '../lib/links'
import { Dialog, openDialog } from '../ui/Dialog'
import { Menu, MenuItem, type MenuItemProps, objectActions } from '../ui/Menu'
import { Notice } from '../ui/States'
import { toast } from '../ui/Toasts'

/** What is lost with an object, for the resources whose deletion must be confirmed by typing the name. */
const losses: Record<string, string> = {
  namespaces:
    'Every object in the namespace is deleted too. Undo can restore the data of a deleted volume only while a node keeps it in the trash.',
  persistentvolumeclaims:
    "Unless the volume's reclaim policy is Retain, its data and its standby are deleted when no pod uses it. Only local volumes have a trash. Check its snapshots and backups first.",
  persistentvolumes:
    "Unless the volume's reclaim policy is Retain, its data is deleted. Only local volumes have a trash.",
  secrets: 'Undo cannot restore a Secret, because the history does not keep its values.',
  nodes: "The node's pods are deleted without regard for disruption budgets. Drain the node first.",
  'customresourcedefinitions.apiextensions.k8s.io': 'Every object of this kind is deleted too, in all namespaces.',
}

/** Afterwards it opens the list of the object's resource, unless stays is set. */
export function DeleteDialog({ object, stays }: { object: Ref; stays?: boolean }) {
  const { resource, namespace, name } = object
  const kind = useResource(resource).data?.kind ?? 'object'
  const { data, error } = useLoad(object, (signal) => getObject<StatefulSet>(object, signal))
  const controller = data?.metadata?.ownerReferences?.find((owner) => owner.controller)
  const loss =
    data?.spec?.persistentVolumeClaimRetentionPolicy?.whenDeleted === 'Delete'
      ? 'The volumes of its pods are deleted too, because of the policy whenDeleted: Delete.'
      : losses[resource]
  const run = async () => {
    await deleteObject(object, { uid: data?.metadata?.uid })
    toast(`Deleted the ${kind} ${name}.`)
    if (!stays) navigate(listLink(resource) + query({ ns: namespace }))
  }
  return (
    <Dialog
      title={`Delete the ${kind} ${name}?`}
      action={{ label: 'Delete', danger: true, disabled: !data && error?.code !== 403, run }}
      confirmText={loss ? name : undefined}
    >
      <p>
        {namespace ? `It is removed from the namespace ${namespace}` : 'It is removed from the cluster'}, with the
        objects that it owns.{controller && ` The ${controller.kind} ${controller.name} may create a replacement.`}
      </p>
      {loss && <Notice tone="warn">{loss}</Notice>}
      {error && error.code !== 403 && <Notice tone="bad">{error.message}</Notice>}
    </Dialog>
  )
}

/** The actions that every object has, and any additional menu items. */
export function ObjectMenu({ object, extra = [] }: { object: Ref; extra?: MenuItemProps[] }) {
  const { resource, namespace, name } = object
  const needs = (verb: string) => ({ verb, resource, namespace, name })
  const items: MenuItemProps[] = [
    { children: 'Edit YAML', icon: Pencil, href: editLink(object), needs: needs('update') },
    { children: 'View YAML', icon: Code, href: `${detailsLink(object)}?tab=yaml` },
    ...extra,
  ]
  const onAction = () => openDialog(<DeleteDialog object={object} />)
  const deletion = { children: 'Delete', icon: Trash2, danger: true, needs: needs('delete'), onAction }
  useEffect(() => {
    objectActions.set([...items, deletion])
    return () => objectActions.set([])
  })
  return (
    <Menu>
      {items.map((item) => (
        <MenuItem key={item.children} {...item} />
      ))}
      <Separator />
      <MenuItem {...deletion} />
    </Menu>
  )
}
