package localvolume

// AnnotationProvisionOn on an unbound PVC requests its local volume without waiting for a pod, on the node with this
// hostname label or on AnyNode. The PVC controller makes one attempt, and removes the annotation.
const AnnotationProvisionOn = "muster.io/provision-on"
