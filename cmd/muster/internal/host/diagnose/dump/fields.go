package dump

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	resourcev1 "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/message/kubemessage"
)

// The allowlist of string fields. A path includes everything below it. Numbers and booleans are always included.
const (
	ofAll = `metadata.name metadata.namespace metadata.uid metadata.resourceVersion metadata.creationTimestamp
		metadata.deletionTimestamp metadata.labels metadata.finalizers metadata.ownerReferences status.phase
		status.conditions.type status.conditions.status status.conditions.reason status.conditions.lastTransitionTime`
	ofContainer = `name image imagePullPolicy resources restartPolicy ports.name ports.protocol env.name env.valueFrom
		envFrom volumeMounts.name volumeMounts.mountPath`
	ofPodSpec = `nodeName nodeSelector affinity tolerations topologySpreadConstraints restartPolicy dnsPolicy schedulerName
		priorityClassName serviceAccountName imagePullSecrets schedulingGates volumes.name volumes.persistentVolumeClaim
		volumes.configMap.name volumes.secret.secretName volumes.hostPath`
	// Container state messages are omitted: they can contain program output or the command.
	ofContainerStatus = `name image imageID containerID state.waiting.reason state.running state.terminated.reason
		state.terminated.finishedAt lastState.terminated.reason lastState.terminated.finishedAt`
)

// kinds omits Secrets and ConfigMaps, which are never read.
func kinds() []kind {
	podSpec := ofPodSpec + below("containers", ofContainer) + below("initContainers", ofContainer)
	workload := "spec.selector spec.strategy spec.updateStrategy spec.template.metadata.labels" + below("spec.template.spec", podSpec)
	return []kind{
		kindOf[*corev1.Node]("nodes", "spec status"),
		kindOf[*coordinationv1.Lease]("leases", "spec"),
		kindOf[*corev1.Event]("events", "involvedObject type reason message source reportingComponent firstTimestamp lastTimestamp eventTime"),
		kindOf[*corev1.Namespace]("namespaces"),
		kindOf[*corev1.Pod]("pods", below("spec", podSpec), below("status", "reason hostIP podIPs startTime qosClass nominatedNodeName"),
			below("status.containerStatuses", ofContainerStatus), below("status.initContainerStatuses", ofContainerStatus)),
		kindOf[*appsv1.Deployment]("deployments", workload),
		kindOf[*appsv1.ReplicaSet]("replicasets", "spec.selector spec.template.spec.containers.image"),
		kindOf[*appsv1.StatefulSet]("statefulsets", workload, "spec.podManagementPolicy status.currentRevision status.updateRevision"),
		kindOf[*appsv1.DaemonSet]("daemonsets", workload),
		kindOf[*batchv1.Job]("jobs", workload, "status.startTime status.completionTime"),
		kindOf[*batchv1.CronJob]("cronjobs", "spec.schedule spec.timeZone spec.concurrencyPolicy status.lastScheduleTime status.lastSuccessfulTime"),
		kindOf[*autoscalingv2.HorizontalPodAutoscaler]("horizontalpodautoscalers", "spec status.currentMetrics status.lastScaleTime"),
		kindOf[*policyv1.PodDisruptionBudget]("poddisruptionbudgets", "spec"),
		kindOf[*corev1.Service]("services", "spec status.loadBalancer"),
		kindOf[*discoveryv1.EndpointSlice]("endpointslices", "addressType endpoints ports"),
		kindOf[*networkingv1.Ingress]("ingresses", "spec status"),
		kindOf[*networkingv1.NetworkPolicy]("networkpolicies", "spec"),
		kindOf[*corev1.PersistentVolumeClaim]("persistentvolumeclaims", "spec status.capacity"),
		kindOf[*corev1.PersistentVolume]("persistentvolumes",
			below("spec", "capacity accessModes claimRef storageClassName persistentVolumeReclaimPolicy nodeAffinity csi.driver")),
		kindOf[*storagev1.StorageClass]("storageclasses", "provisioner reclaimPolicy volumeBindingMode allowedTopologies"),
		kindOf[*storagev1.CSIDriver]("csidrivers", "spec"),
		kindOf[*storagev1.CSINode]("csinodes", "spec"),
		kindOf[*storagev1.VolumeAttachment]("volumeattachments", below("spec", "attacher nodeName source.persistentVolumeName")),
		kindOf[*resourcev1.ResourceSlice]("resourceslices", below("spec", "driver pool nodeName devices.name devices.taints")),
		kindOf[*resourcev1.ResourceClaim]("resourceclaims", "spec.devices.requests status.allocation.devices.results status.reservedFor"),
	}
}

// hasSafeMessage reports whether Muster builds an event's message from names and numbers only. Other messages
// can contain probe output, a command or a rejected value.
func hasSafeMessage(e *corev1.Event) bool {
	if e.Reason == "Failed" {
		return kubemessage.IsPullFailure(e.Message)
	}
	return slices.Contains(strings.Fields(`Scheduled FailedScheduling Preempted Pulling Pulled ErrImageNeverPull Created Started Killing
		BackOff Evicted FailedMount FailedCreatePodSandBox FailedBinding ProvisioningFailed SuccessfulCreate SuccessfulDelete
		ScalingReplicaSet SuccessfulRescale Completed NodeReady NodeNotReady CIDRNotAvailable EvictionThresholdMet DeletingHistory ImageGCFailed
		NetworkPolicy AddressConflict PortInUse HostPortConflict`), e.Reason)
}

func below(parent, paths string) string {
	var out strings.Builder
	for path := range strings.FieldsSeq(paths) {
		out.WriteString(" " + parent + "." + path)
	}
	return out.String()
}

// fields is a set of paths.
type fields map[string]bool

func allow(paths ...string) fields {
	out := fields{}
	for path := range strings.FieldsSeq(strings.Join(paths, " ")) {
		out["."+path] = true
	}
	return out
}

// of returns the allowed fields of an object.
func (f fields) of(object map[string]any) any { return f.take("", object, false) }

// take returns nil when nothing is left of a value.
func (f fields) take(path string, value any, allowed bool) any {
	allowed = allowed || f[path]
	switch value := value.(type) {
	case map[string]any:
		out := map[string]any{}
		for key, inner := range value {
			if taken := f.take(path+"."+key, inner, allowed); taken != nil {
				out[key] = taken
			}
		}
		return unlessEmpty(out, len(out) > 0 || allowed) // an empty selector has a meaning
	case []any:
		var out []any
		for _, inner := range value {
			if taken := f.take(path, inner, allowed); taken != nil {
				out = append(out, taken)
			}
		}
		return unlessEmpty(out, len(out) > 0)
	case string:
		if allowed && strings.HasSuffix(path, ".message") {
			return redact(value)
		}
		return unlessEmpty(value, allowed)
	}
	return value
}

func unlessEmpty(value any, has bool) any {
	if !has {
		return nil
	}
	return value
}
