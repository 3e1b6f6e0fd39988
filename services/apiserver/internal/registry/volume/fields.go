package volume

import (
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
)

// Fields are the fields of a pod's volume that the agent supports, or reports as unavailable.
var Fields = slices.Concat(
	[]string{"name", "emptyDir.medium", "emptyDir.sizeLimit", "hostPath.path", "hostPath.type"},
	supportedfields.Below("persistentVolumeClaim", []string{"claimName", "readOnly"}),
	supportedfields.Below("configMap", slices.Concat([]string{"name", "defaultMode"}, projectionFields)),
	supportedfields.Below("secret", slices.Concat([]string{"secretName", "defaultMode"}, projectionFields)),
	supportedfields.Below("downwardAPI", slices.Concat([]string{"defaultMode"}, downwardFields)),
	supportedfields.Below("projected", []string{"defaultMode"}),
	supportedfields.Below("projected.sources.configMap", slices.Concat([]string{"name"}, projectionFields)),
	supportedfields.Below("projected.sources.secret", slices.Concat([]string{"name"}, projectionFields)),
	supportedfields.Below("projected.sources.downwardAPI", downwardFields),
	supportedfields.Below("projected.sources.serviceAccountToken", []string{"audience", "expirationSeconds", "path"}),
	supportedfields.Below("projected.sources.clusterTrustBundle", trustFields),
	supportedfields.Below("projected.sources.podCertificate", certificateFields),
	supportedfields.Below("nfs", []string{"server", "path", "readOnly"}),
	supportedfields.Below("csi", []string{"driver", "readOnly", "fsType", "volumeAttributes", "nodePublishSecretRef.name"}),
	supportedfields.Below("image", []string{"reference", "pullPolicy"}),
	supportedfields.Below("ephemeral.volumeClaimTemplate", slices.Concat([]string{"metadata"}, supportedfields.Below("spec", claimFields))),
	legacyFields(),
)

// claimFields are the supported fields of an ephemeral volume's PVC template.
var claimFields = slices.Concat(
	[]string{"accessModes", "selector", "resources.requests", "resources.limits", "volumeName", "storageClassName", "volumeMode", "volumeAttributesClassName"},
	supportedfields.Below("dataSource", []string{"apiGroup", "kind", "name"}),
	supportedfields.Below("dataSourceRef", []string{"apiGroup", "kind", "name", "namespace"}),
)

// projectionFields are shared by ConfigMap and Secret volumes.
var projectionFields = []string{"optional", "items.key", "items.path", "items.mode"}

// downwardFields are the fields of a downward API volume.
var downwardFields = supportedfields.Below("items", []string{
	"path", "mode", "fieldRef.apiVersion", "fieldRef.fieldPath",
	"resourceFieldRef.containerName", "resourceFieldRef.resource", "resourceFieldRef.divisor",
})
