package readiness

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
)

// overrides replace the kstatus rules for some kinds. If decided is false, kstatus applies.
var overrides = map[schema.GroupKind]func(*unstructured.Unstructured) (v verdict, decided bool){
	{Group: batchv1.GroupName, Kind: "Job"}:        evaluateJob,
	{Kind: "Pod"}:                                  evaluatePod,
	{Kind: "ReplicationController"}:                evaluateReplicationController,
	{Kind: "Service"}:                              evaluateService,
	{Group: appsv1.GroupName, Kind: "Deployment"}:  evaluateWorkload[appsv1.Deployment],
	{Group: appsv1.GroupName, Kind: "DaemonSet"}:   evaluateWorkload[appsv1.DaemonSet],
	{Group: appsv1.GroupName, Kind: "StatefulSet"}: evaluateWorkload[appsv1.StatefulSet],

	ingressKind: evaluateIngress,

	{Group: gatewayv1.GroupName, Kind: "GatewayClass"}: evaluateGatewayClass,
	{Group: gatewayv1.GroupName, Kind: "Gateway"}:      evaluateGateway,
	{Group: gatewayv1.GroupName, Kind: "ListenerSet"}:  evaluateGateway,
	{Group: gatewayv1.GroupName, Kind: "HTTPRoute"}:    evaluateRoute,
	{Group: gatewayv1.GroupName, Kind: "GRPCRoute"}:    evaluateRoute,
	{Group: gatewayv1.GroupName, Kind: "TLSRoute"}:     evaluateRoute,
	{Group: gatewayv1.GroupName, Kind: "TCPRoute"}:     evaluateRoute,
	{Group: gatewayv1.GroupName, Kind: "UDPRoute"}:     evaluateRoute,
}

// evaluateJob requires a Job to complete, not just to start.
func evaluateJob(u *unstructured.Unstructured) (verdict, bool) {
	if c, ok := condition(u, string(batchv1.JobFailed)); ok && c.Status == metav1.ConditionTrue {
		return failed("the job has failed: " + c.Message), true
	}
	if c, ok := condition(u, string(batchv1.JobComplete)); ok && c.Status == metav1.ConditionTrue {
		return verdict{state: ready}, true
	}
	if suspended, _, _ := unstructured.NestedBool(u.Object, "spec", "suspend"); suspended {
		return verdict{state: ready}, true // suspended on purpose
	}
	// Without spec.completions, all parallel pods must finish.
	parallelism := status.GetIntField(u.Object, ".spec.parallelism", 1)
	wanted := status.GetIntField(u.Object, ".spec.completions", parallelism)
	succeeded := status.GetIntField(u.Object, ".status.succeeded", 0)
	return pending(fmt.Sprintf("Completed: %d/%d", succeeded, wanted)), true
}

func evaluatePod(u *unstructured.Unstructured) (verdict, bool) {
	hasFailed := status.GetStringField(u.Object, ".status.phase", "") == string(corev1.PodFailed)
	return failed("the pod has failed"), hasFailed
}

func evaluateReplicationController(u *unstructured.Unstructured) (verdict, bool) {
	readyReplicas := status.GetIntField(u.Object, ".status.readyReplicas", 0)
	wanted := status.GetIntField(u.Object, ".spec.replicas", 1)
	return pending(fmt.Sprintf("Ready: %d/%d", readyReplicas, wanted)), readyReplicas < wanted
}

// evaluateService requires a load balancer to have an address, as Argo CD does.
func evaluateService(u *unstructured.Unstructured) (verdict, bool) {
	externalIPs, _, _ := unstructured.NestedSlice(u.Object, "spec", "externalIPs")
	assigned, _, _ := unstructured.NestedSlice(u.Object, "status", "loadBalancer", "ingress")
	isLoadBalancer := status.GetStringField(u.Object, ".spec.type", "") == string(corev1.ServiceTypeLoadBalancer)
	lacksAddress := isLoadBalancer && len(externalIPs)+len(assigned) == 0
	return pending("the load balancer has no address yet"), lacksAddress
}
