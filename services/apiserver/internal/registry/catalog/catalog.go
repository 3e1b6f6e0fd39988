// Package catalog lists all built-in kinds. It is the only package that imports them all.
package catalog

import (
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionpolicy"
	"github.com/musterhq/muster/services/apiserver/internal/registry/apiregistration"
	"github.com/musterhq/muster/services/apiserver/internal/registry/apps"
	"github.com/musterhq/muster/services/apiserver/internal/registry/autoscaling"
	"github.com/musterhq/muster/services/apiserver/internal/registry/batch"
	"github.com/musterhq/muster/services/apiserver/internal/registry/certificates"
	"github.com/musterhq/muster/services/apiserver/internal/registry/coordination"
	"github.com/musterhq/muster/services/apiserver/internal/registry/core"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresourcedefinition"
	"github.com/musterhq/muster/services/apiserver/internal/registry/dra"
	"github.com/musterhq/muster/services/apiserver/internal/registry/event"
	"github.com/musterhq/muster/services/apiserver/internal/registry/flowcontrol"
	"github.com/musterhq/muster/services/apiserver/internal/registry/metrics"
	"github.com/musterhq/muster/services/apiserver/internal/registry/networking"
	"github.com/musterhq/muster/services/apiserver/internal/registry/node"
	"github.com/musterhq/muster/services/apiserver/internal/registry/pod"
	"github.com/musterhq/muster/services/apiserver/internal/registry/policy"
	"github.com/musterhq/muster/services/apiserver/internal/registry/quota"
	"github.com/musterhq/muster/services/apiserver/internal/registry/rbac"
	"github.com/musterhq/muster/services/apiserver/internal/registry/review"
	"github.com/musterhq/muster/services/apiserver/internal/registry/scheduling"
	"github.com/musterhq/muster/services/apiserver/internal/registry/service"
	"github.com/musterhq/muster/services/apiserver/internal/registry/storage"
	"github.com/musterhq/muster/services/apiserver/internal/registry/storagemigration"
	"github.com/musterhq/muster/services/apiserver/internal/registry/webhook"
)

// New builds the table of all kinds.
func New(o registry.Options) *registry.Table { return registry.NewTable(All(o)) }

// returnDeleted lists the resources whose storage sets ReturnDeletedObject in Kubernetes.
var returnDeleted = []string{
	"namespaces", "persistentvolumeclaims", "persistentvolumes", "pods", "podtemplates", "resourcequotas", "serviceaccounts", "services",
	"csidrivers.storage.k8s.io", "csinodes.storage.k8s.io", "storageclasses.storage.k8s.io", "volumeattachments.storage.k8s.io",
	"volumeattributesclasses.storage.k8s.io",
	"deviceclasses.resource.k8s.io", "resourceclaims.resource.k8s.io", "resourceclaimtemplates.resource.k8s.io", "resourceslices.resource.k8s.io",
}

// All builds every kind that Muster serves, core group first.
func All(o registry.Options) []*registry.Kind {
	o = o.WithDefaults()
	kinds := all(o)
	for _, k := range kinds {
		k.WarnIfNoController(o)
		k.ReturnsDeleted = slices.Contains(returnDeleted, k.StoreResource())
	}
	return kinds
}

func all(o registry.Options) []*registry.Kind {
	pods, events, autoscaler := pod.Pod(), event.Event(o), autoscaling.HorizontalPodAutoscaler()
	return []*registry.Kind{
		core.Namespace(o),
		node.Node(),
		pods,
		pod.Binding(pods),
		core.ComponentStatus(),
		service.Service(o),
		service.Endpoints(),
		core.ConfigMap(),
		core.Secret(),
		core.ServiceAccount(),
		events,
		event.EventV1(events),
		apps.ReplicationController(),
		pod.Template(),
		quota.LimitRange(),
		quota.ResourceQuota(),
		storage.PersistentVolume(o),
		storage.PersistentVolumeClaim(o),
		apps.Deployment(),
		apps.ReplicaSet(),
		apps.StatefulSet(),
		apps.DaemonSet(),
		apps.ControllerRevision(),
		batch.Job(),
		batch.CronJob(),
		autoscaler,
		autoscaling.HorizontalPodAutoscalerV1(autoscaler),
		service.EndpointSlice(),
		coordination.Lease(),
		rbac.Role(),
		rbac.RoleBinding(),
		rbac.ClusterRole(),
		rbac.ClusterRoleBinding(),
		networking.Ingress(),
		networking.IngressClass(),
		networking.NetworkPolicy(),
		networking.IPAddress(),
		networking.ServiceCIDR(o),
		policy.PodDisruptionBudget(),
		storage.StorageClass(),
		storage.CSIDriver(),
		storage.CSINode(),
		storage.CSIStorageCapacity(),
		storage.VolumeAttachment(),
		storage.VolumeAttributesClass(o),
		dra.DeviceClass(),
		dra.DeviceTaintRule(),
		dra.ResourceClaim(),
		dra.ResourceClaimTemplate(),
		dra.ResourceSlice(),
		scheduling.PriorityClass(),
		scheduling.Workload(),
		scheduling.PodGroup(),
		node.RuntimeClass(),
		certificates.CertificateSigningRequest(),
		certificates.ClusterTrustBundle(),
		certificates.PodCertificateRequest(),
		customresourcedefinition.CustomResourceDefinition(),
		webhook.MutatingWebhookConfiguration(),
		webhook.ValidatingWebhookConfiguration(),
		admissionpolicy.ValidatingAdmissionPolicy(),
		admissionpolicy.ValidatingAdmissionPolicyBinding(),
		admissionpolicy.MutatingAdmissionPolicy(),
		admissionpolicy.MutatingAdmissionPolicyBinding(),
		apiregistration.APIService(),
		storagemigration.StorageVersionMigration(),
		flowcontrol.FlowSchema(),
		flowcontrol.PriorityLevelConfiguration(),
		review.TokenReview(),
		review.SelfSubjectReview(),
		review.SubjectAccessReview(),
		review.LocalSubjectAccessReview(),
		review.SelfSubjectAccessReview(),
		review.SelfSubjectRulesReview(),
		metrics.NodeMetrics(),
		metrics.PodMetrics(),
	}
}
