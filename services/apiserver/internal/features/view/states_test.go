package view_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// podState is a pod's status, with what the pod's controller and its user see in it.
type podState struct {
	metadata, policy, status string
	// replica is true if the controller counts the pod as ready.
	replica, runs, works bool
}

func podStates() map[string]podState {
	const ready = `phase: Running, conditions: [{type: Ready, status: "True"}]`
	ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
	crashed := fmt.Sprintf(`containerStatuses: [{name: main, ready: true, restartCount: 3, state: {running: {startedAt: %q}},
		lastState: {terminated: {exitCode: 1, startedAt: %q, finishedAt: %[1]q}}}]`, ago(time.Second), ago(2*time.Second))
	return map[string]podState{
		"ready":    {policy: "Always", status: ready, replica: true, runs: true, works: true},
		"crashing": {policy: "Always", status: ready + ", " + crashed, replica: true, runs: true},
		"unready":  {policy: "Always", status: "phase: Running", runs: true},
		"new":      {policy: "Always", status: "phase: Pending", metadata: `creationTimestamp: "` + ago(0) + `"`, runs: true},
		"rejected": {policy: "Always", metadata: `creationTimestamp: "` + ago(0) + `"`,
			status: "phase: Pending, containerStatuses: [{name: main, state: {waiting: {reason: ImagePullBackOff}}}]"},
		"terminating": {policy: "Always", status: ready, metadata: `deletionTimestamp: "` + ago(0) + `"`, runs: true},
		"completed":   {policy: "OnFailure", status: "phase: Succeeded, containerStatuses: [{name: main, state: {terminated: {}}}]", replica: true},
	}
}

// putPods stores a Deployment's pods, and returns their states.
func (c *cluster) putPods(namespace, deployment string, names ...string) (states []podState) {
	for i, name := range names {
		state := podStates()[name]
		states = append(states, state)
		c.put("pods", fmt.Sprintf("%s/%s-h-%d", namespace, deployment, i), fmt.Sprintf(`{metadata: {labels: {pod-template-hash: h},
			annotations: {muster.io/keep-completed: "true"}, ownerReferences: [{kind: ReplicaSet, name: %s-h, controller: true}], %s},
			spec: {restartPolicy: %s, containers: [{name: main}]}, status: {%s}}`, deployment, state.metadata, state.policy, state.status))
	}
	return states
}

// putRandomService stores a Deployment in any state that its controller can report, and returns its pods.
func (c *cluster) putRandomService(random *rand.Rand, namespace, name string) []podState {
	choices := []string{"ready", "ready", "ready", "crashing", "unready", "new", "terminating", "completed"}
	desired := random.IntN(3)
	names := make([]string, max(desired, random.IntN(2)))
	for i := range names {
		names[i] = choices[random.IntN(len(choices))]
	}
	pods := c.putPods(namespace, name, names...)
	metadata := inCompose("blog")
	if random.IntN(2) == 0 {
		metadata += isStopped
	}
	c.putDeployment(namespace+"/"+name, metadata, countIf(pods, func(p podState) bool { return p.replica }), desired)
	return pods
}

func countIf[T any](all []T, matches func(T) bool) (n int) {
	for _, one := range all {
		if matches(one) {
			n++
		}
	}
	return n
}

func parseCount(text string) (ready, desired int) {
	_, _ = fmt.Sscanf(text, "%d/%d", &ready, &desired) // An empty count has zeros.
	return ready, desired
}

// contradicts reports whether a status word is at odds with its count.
func contradicts(status, count string) bool {
	ready, desired := parseCount(count)
	switch status {
	case "Ready":
		return ready == 0 || ready != desired
	case "Stopped", "ScaledToZero":
		return ready > 0
	case "PartlyStopped":
		return ready == 0 || ready >= desired
	case "Updating":
		return ready > desired
	case "Stopping":
		return desired > 0 && ready >= desired
	}
	return ready >= desired
}

func checkStates(t *testing.T, page *viewv1.WatchProjectResponse, pods map[string][]podState) {
	t.Helper()
	if contradicts(page.Status, page.Ready) {
		t.Errorf("the project is %s with %q ready: %v", page.Status, page.Ready, page.Services)
	}
	complete := 0
	for _, s := range page.Services {
		ready, desired := parseCount(s.Ready)
		own := pods[s.Object.Name]
		runs := slices.ContainsFunc(own, func(p podState) bool { return p.runs })
		isQuiet := s.Health == viewv1.Health_HEALTH_INACTIVE
		if contradicts(s.Status, s.Ready) || (isQuiet && runs) {
			t.Errorf("the service is %s with %q ready: %+v", s.Status, s.Ready, own)
		}
		if s.Health > max(page.Health, viewv1.Health_HEALTH_HEALTHY) || (page.Status == "Stopped" && !isQuiet) {
			t.Errorf("the project is %s although a service is %s", page.Status, s.Status)
		}
		if desired > 0 && ready == desired {
			complete++
			equal(t, "working pods of a ready service", countIf(own, func(p podState) bool { return p.works }), ready)
		}
	}
	ready, _ := parseCount(page.Ready)
	equal(t, "ready services", ready, complete)
}

func TestStatesNeverContradictThemselves(t *testing.T) {
	words := map[string]bool{}
	for seed := range uint64(10) {
		inBubble(t, func(t *testing.T, c *cluster) {
			random := rand.New(rand.NewPCG(seed, 0))
			for i := range 40 {
				namespace := fmt.Sprint("seed", seed, "-", i)
				pods := map[string][]podState{}
				for _, name := range []string{"web", "db", "cache"}[:1+random.IntN(3)] {
					pods[name] = c.putRandomService(random, namespace, name)
				}
				stream := c.project("admin", "compose", namespace, "blog")
				table := c.applications("admin", namespace)
				page := stream.received()[0]
				checkStates(t, page, pods)
				equal(t, "the row in "+namespace, table.summary(), strings.TrimSpace("compose:blog "+page.Status+" "+page.Ready))
				words[page.Status] = true
				stream.cancel()
				table.cancel()
			}
		})
	}
	for _, word := range []string{"Ready", "Stopped", "PartlyStopped", "Stopping", "Starting", "Crashing", "Unavailable"} {
		equal(t, "a project was "+word, words[word], true)
	}
}

func TestStateFollowsThePodsOfAStopAndAStart(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putPods("a", "web", "terminating")
		c.putDeployment("a/web", inCompose("blog")+isStopped, 0, 0)
		table := c.applications("admin", "")
		equal(t, "a terminating pod", table.summary(), "compose:blog Stopping 0/1")
		c.delete("pods", "a/web-h-0")
		time.Sleep(2 * time.Second)
		equal(t, "no pod", table.summary(), "compose:blog Stopped 0/1")

		c.putPods("a", "web", "new")
		c.putDeployment("a/web", inCompose("blog"), 0, 1)
		equal(t, "a new pod", table.summary(), "compose:blog Starting 0/1")
		time.Sleep(75 * time.Second)
		equal(t, "a pod that does not start", table.summary(), "compose:blog Unavailable 0/1")
	})
}

func TestAnUpdateFailsWithItsNewestPod(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		update := func(pods ...string) {
			c.putPods("a", "web", pods...)
			c.put(deployments, "a/web", `{metadata: {`+inCompose("blog")+`}, spec: {replicas: 1},
				status: {replicas: 2, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1}}`)
		}
		summary := func() string {
			table := c.applications("admin", "")
			defer table.cancel()
			return table.summary()
		}
		update("crashing", "new")
		equal(t, "a repair", summary(), "compose:blog Updating 1/1")
		update("ready", "rejected")
		equal(t, "a missing image", summary(), "compose:blog UpdateFailing 1/1")
	})
}

func TestWorkloadsAndManifestsHavePages(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/api", `annotations: {muster.io/inventory: a/shop}`, 1, 2)
		c.putDeployment("a/other", `annotations: {muster.io/inventory: a/other}`, 1, 1)
		manifests := c.project("admin", "manifests", "a", "shop").received()[0]
		equal(t, "manifests", fmt.Sprint(manifests.Status, " ", manifests.Ready, " ", len(manifests.Services)), "Degraded 0/1 1")

		c.put(deployments, "a/my-db", `{metadata: {`+inCompose("blog")+`,
			annotations: {muster-compose/services: '[{"name": "my_db", "container": "my-db"}]'}},
			spec: {template: {spec: {containers: [{name: my-db}, {name: helper}]}}}}`)
		service := c.project("admin", deployments, "a", "my-db").received()[0].Services[0]
		equal(t, "what a restart names", fmt.Sprint(describeReferences(service.Project), service.Services), "compose:blog[my_db]")
		equal(t, "a missing workload exists", c.project("admin", deployments, "a", "none").received()[0].Exists, false)
		c.allow("user", "a", "configmaps")
		equal(t, "no permission", c.project("user", deployments, "a", "api").code().String(), "PermissionDenied")
	})
}
