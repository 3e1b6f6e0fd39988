package diagnosis_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// reworded is a message that no parser knows.
const reworded = "a new wording"

// eventWith returns a reworded event with findings.
func eventWith(kind, name, reason string, findings ...finding.Finding) string {
	return withFindings(event(kind, name, reason, reworded), findings...)
}

func withFindings(event string, findings ...finding.Finding) string {
	annotation := (&finding.Error{Findings: findings}).EventAnnotations()[finding.Annotation]
	return event + fmt.Sprintf(", meta: {annotations: {%s: %q}}", finding.Annotation, annotation)
}

// routeEvent returns a warning about the Ingress site.
func routeEvent(reason, message string, cause finding.Finding) string {
	return withFindings(event("Ingress", "site", reason, message), cause)
}

// failedOrder returns the ACME client's warning about the Ingress site.
func failedOrder(message string) string {
	return routeEvent("CertificateFailed", message, warning.CertificateFailed(""))
}

// denialTo returns the event for a connection of the pod web-1 that the policy deny has denied. The cluster DNS is 10.96.0.10.
func denialTo(address string) string {
	cluster := networkpolicy.Cluster{DNS: netip.MustParseAddr("10.96.0.10")}
	to := netip.AddrPortFrom(netip.MustParseAddr(address), 53)
	why := &networkpolicy.Reason{Direction: "egress", Policies: []string{"deny"}}
	denial := cluster.Denial(netip.MustParseAddr("10.0.0.1"), to, "TCP", why)
	return withFindings(event("Pod", "web-1", networkpolicy.DenialReason, denial.Error()), finding.In(denial)...)
}

func TestFindingsNeedNoWording(t *testing.T) {
	podEvent := func(reason string, code finding.Code, args finding.Args) string {
		return eventWith("Pod", "web-1", reason, finding.Finding{Code: code, Args: args})
	}
	secret := finding.Finding{Code: finding.MissingSecret, Subject: finding.Subject{Kind: "Secret", Name: "db"}, Args: finding.Args{Container: "app"}}
	pulling := pod("web-1", "", onNode, waiting("ImagePullBackOff", reworded))
	cordoned := podEvent("FailedScheduling", finding.Unschedulable, finding.Args{Fault: finding.Cordoned, Nodes: 2})
	rules{
		"image": {
			list{pulling, podEvent("Failed", finding.ImagePull, finding.Args{Fault: finding.ImageNotFound, Container: "app"})},
			list{"FAILING ImagePull … does not exist in its registry"}},
		"image of another container": {
			list{pulling, podEvent("Failed", finding.ImagePull, finding.Args{Fault: finding.ImageNotFound, Container: "side"})},
			list{"FAILING ImagePull … failed: a new wording"}},
		"variable": {
			list{pod("web-1", "", onNode, waiting("CreateContainerConfigError", reworded)), eventWith("Pod", "web-1", "Failed", secret)},
			list{"FAILING MissingSecret … Secret db is missing"}},
		"variable has a newer error": {
			list{pod("web-1", "", onNode, waiting("CreateContainerConfigError", `secret "api" not found`)), eventWith("Pod", "web-1", "Failed", secret)},
			list{"FAILING MissingSecret … Secret api is missing"}},
		"volume": {
			list{pod("web-1", "", onNode, waiting("ContainerCreating", "")), eventWith("Pod", "web-1", "FailedMount", secret)},
			list{"FAILING MissingSecret … Secret db is missing"}},
		"probe": {
			list{
				pod("web-1", "", onNode, crashed("exitCode: 137")),
				podEvent("Killing", finding.ProbeFailed, finding.Args{Fault: finding.ContainerStopped, Container: "app", Probe: "Liveness"}),
				podEvent("Unhealthy", finding.ProbeFailed, finding.Args{Fault: finding.BadStatus, Probe: "Liveness", Status: 500}),
			},
			list{"FAILING ProbeFailed … liveness probe … responds with status 500."}},
		"scheduling": {
			list{pod("web-1", "", "", unschedulable(reworded)), cordoned},
			list{"FAILING Unschedulable … 2 nodes are cordoned"}},
		"scheduling has a newer cause": {
			list{pod("web-1", "", "", unschedulable("0/1 nodes are available: 1 Too many pods.")), cordoned},
			list{"FAILING Unschedulable … 1 node has reached the limit of pods"}},
		"route": {
			list{pod("web-1", "", onNode, ready), service("web", "app: web"), ingress("web", 80),
				eventWith("Ingress", "site", "InvalidAnnotation", finding.Finding{Code: finding.RouteRejected, Severity: finding.Failing})},
			list{"FAILING RouteRejected … A new wording."}},
		"harmless warning of a route": {
			list{pod("web-1", "", onNode, ready), service("web", "app: web"), ingress("web", 80), eventWith("Ingress", "site", "HostTaken")},
			nil},
	}.run(t)
}

func TestWorkloadFindingsNeedNoWording(t *testing.T) {
	const (
		failure    = `status: {conditions: [{type: ReplicaFailure, status: "True", reason: FailedCreate, message: denied, lastTransitionTime: @5m}]}`
		deployment = `apps/v1 Deployment shop/web meta: {uid: web}, ` + failure
		replicaSet = `apps/v1 ReplicaSet shop/web-h meta: {ownerReferences: [{kind: Deployment, name: web, uid: web, controller: true}]}, ` + failure
		set        = `apps/v1 StatefulSet shop/db spec: {}`
		autoscaler = `autoscaling/v2 HorizontalPodAutoscaler shop/web status: {conditions: [{type: ScalingActive, status: "False",
			reason: FailedGetResourceMetric, message: ` + reworded + `, lastTransitionTime: @30s}]}`
	)
	quota := finding.Finding{Code: finding.QuotaExceeded, Subject: finding.Subject{Kind: "ResourceQuota", Name: "small"}}
	incomplete := quota
	quota.Args.Usage = &finding.Usage{Requested: "pods=1", Used: "pods=2", Limit: "pods=2"}
	noRequest := finding.Finding{Code: finding.CannotScale, Args: finding.Args{Fault: finding.MissingRequest, Detail: "no request"}}
	rules{
		"Deployment": {
			list{deployment, replicaSet, eventWith("ReplicaSet", "web-h", "FailedCreate", quota)},
			list{"FAILING QuotaExceeded deployments.apps/web … ResourceQuota small is exhausted"}},
		"StatefulSet": {
			list{set, eventWith("StatefulSet", "db", "FailedCreate", quota)},
			list{"FAILING QuotaExceeded statefulsets.apps/db … needs pods=1"}},
		"quota without usage": {
			list{set, eventWith("StatefulSet", "db", "FailedCreate", incomplete)},
			list{"FAILING PodsRejected … a new wording"}},
		"a missing request has a short grace period": {
			list{autoscaler, eventWith("HorizontalPodAutoscaler", "web", "FailedGetResourceMetric", noRequest)},
			list{"DEGRADED CannotScale … stay as they are: no request."}},
	}.run(t)
}

// Anyone who can create events can write findings.
func TestIncompleteFindings(t *testing.T) {
	denial := finding.Finding{Code: finding.NetworkPolicyDenies, Args: finding.Args{Connection: &finding.Connection{}}}
	c := parse(t, pod("web-1", "", onNode, ready), "networking.k8s.io/v1 NetworkPolicy shop/all spec: {}",
		eventWith("Pod", "web-1", "NetworkPolicy", denial))
	expect(t, new(diagnosis.Finder).Find(c, nil, now))
}

func TestOwnersComeFromReferences(t *testing.T) {
	crashing := pod("web-1", "", onNode, crashed("exitCode: 1"))
	namesake := strings.Replace(pod("web-2", "", onNode, ready), "kind: ReplicaSet, name: web-h", "kind: StatefulSet, name: web", 1)
	const adopted = `apps/v1 ReplicaSet shop/web-h meta: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: front, controller: true}]}`
	rules{
		"another kind with the same name": {list{crashing, namesake}, list{"FAILING CrashLoop deployments.apps/web [Pod/web-1]"}},
		"adopted ReplicaSet":              {list{crashing, adopted}, list{"FAILING CrashLoop deployments.apps/front"}},
		"orphaned ReplicaSet":             {list{crashing, "apps/v1 ReplicaSet shop/web-h spec: {}"}, list{"FAILING CrashLoop replicasets.apps/web-h"}},
	}.run(t)
}

// A restore skips the Job of a finished Compose service, and keeps its Service.
func TestGeneratedSelectorIsNoTypo(t *testing.T) {
	const seed = `v1 Service shop/web2 spec: {selector: {app: web2}}`
	running := pod("web-1", "", onNode, ready)
	rules{
		"written by a user":    {list{running, seed}, list{"DEGRADED NoMatchingPods"}},
		"generated by Compose": {list{running, seed + `, meta: {annotations: {muster.io/all-ports: "true"}}`}, nil},
	}.run(t)
}

func TestGangWaitsForFailedNode(t *testing.T) {
	const message = "0/1 nodes are available: the 3 pods that must start together do not all fit: node(s) were not ready."
	c := parse(t, node("n1", nodeDown), pod("web-1", "", "", unschedulable(message)))
	expect(t, new(diagnosis.Finder).Find(c, nil, now), "FAILING NodeNotReady nodes/n1 [Deployment/web Pod/web-1]")
}

func TestGangWithFindingsWaitsForFailedNode(t *testing.T) {
	blocked := finding.Finding{Code: finding.Unschedulable, Args: finding.Args{Detail: reworded}}
	unready := finding.Finding{Code: finding.Unschedulable, Args: finding.Args{Fault: finding.NodeUnready, Nodes: 1}}
	c := parse(t, node("n1", nodeDown), pod("web-1", "", "", unschedulable(reworded)), eventWith("Pod", "web-1", "FailedScheduling", blocked, unready))
	expect(t, new(diagnosis.Finder).Find(c, nil, now), "FAILING NodeNotReady nodes/n1 [Deployment/web Pod/web-1]")
}

func TestBlockedRollout(t *testing.T) {
	const set = `apps/v1 StatefulSet shop/db spec: {}`
	blocked := eventWith("StatefulSet", "db", "FailedUpdate", finding.Finding{Code: finding.RolloutBlocked, Subject: finding.Subject{Kind: "Pod", Name: "db-0"}})
	rules{
		"the pod runs":    {list{set, pod("db-0", "", onNode, ready), blocked}, list{"DEGRADED RolloutBlocked … db-0 lacks a volume"}},
		"the pod is gone": {list{set, blocked}, nil},
	}.run(t)
}
