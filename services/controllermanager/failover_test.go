package controllermanager_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/services/controllermanager"
)

// workload describes a Deployment of one pod on n1, with the toleration that admission added.
type workload struct {
	edit     func(*appsv1.Deployment)
	admitted int64
}

func withSpec(edit func(*corev1.PodSpec)) func(*appsv1.Deployment) {
	return func(d *appsv1.Deployment) { edit(&d.Spec.Template.Spec) }
}

func withVolume(source corev1.VolumeSource) func(*appsv1.Deployment) {
	return withSpec(func(s *corev1.PodSpec) { s.Volumes = []corev1.Volume{{Name: "v", VolumeSource: source}} })
}

func withClaim(name string) func(*appsv1.Deployment) {
	return withVolume(corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}})
}

func unreachableFor(seconds int64) []corev1.Toleration {
	return []corev1.Toleration{{Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds}}
}

func createClaims(w *world) {
	nfs, host := corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}}, corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{}}
	for name, source := range map[string]corev1.PersistentVolumeSource{"nfs-rwx": nfs, "nfs-rwo": nfs, "host-rwx": host} {
		modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		if strings.HasSuffix(name, "rwx") {
			modes[0] = corev1.ReadWriteMany
		}
		create(w, &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{AccessModes: modes, PersistentVolumeSource: source}})
		create(w, &corev1.PersistentVolumeClaim{Namespace: "default", Name: name, Spec: corev1.PersistentVolumeClaimSpec{AccessModes: modes, VolumeName: name}})
	}
}

// deploy creates the Deployments, and returns the name of each one's pod.
func deploy(w *world, workloads map[string]workload) map[string]string {
	for name, load := range workloads {
		d := web(1, "v1")
		d.Name, d.Spec.Template.Spec.Tolerations = name, nil
		d.Spec.Selector.MatchLabels["app"], d.Spec.Template.Labels["app"] = name, name
		if load.edit != nil {
			load.edit(d)
		}
		create(w, d)
	}
	time.Sleep(5 * time.Second)
	pods := map[string]string{}
	for _, pod := range list[*corev1.Pod](w) {
		pods[pod.Labels["app"]] = pod.Name
		if seconds := workloads[pod.Labels["app"]].admitted; seconds != 0 {
			change(w, pod.Name, func(p *corev1.Pod) { p.Spec.Tolerations = unreachableFor(seconds) })
		}
	}
	return pods
}

// failNode adds the node n2, and then makes n1 unreachable.
func failNode(w *world, n1 *agent) {
	w.node(2)
	time.Sleep(15 * time.Second)
	n1.become(silent)
	w.within(10*time.Second, "n1 is unreachable", func() bool { return w.readiness("n1") == corev1.ConditionUnknown })
}

// activePods returns the pods of an app that are not terminating.
func activePods(w *world, app string) (names []string) {
	for _, pod := range list[*corev1.Pod](w) {
		if pod.Labels["app"] == app && pod.DeletionTimestamp == nil {
			names = append(names, pod.Name)
		}
	}
	return names
}

func ineligibleWorkloads(admitted int64) map[string]workload {
	out := map[string]workload{}
	for name, edit := range map[string]func(*appsv1.Deployment){
		"recreate": func(d *appsv1.Deployment) {
			d.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
		},
		"no-surge":    func(d *appsv1.Deployment) { d.Spec.Strategy.RollingUpdate.MaxSurge = new(intstr.FromString("0%")) },
		"hostpath":    withVolume(corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{}}),
		"emptydir":    withVolume(corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}),
		"ephemeral":   withVolume(corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{VolumeClaimTemplate: &corev1.PersistentVolumeClaimTemplate{}}}),
		"rwo":         withClaim("nfs-rwo"),
		"local-rwx":   withClaim("host-rwx"),
		"hostport":    withSpec(func(s *corev1.PodSpec) { s.Containers[0].Ports[0].HostPort = 80 }),
		"hostnetwork": withSpec(func(s *corev1.PodSpec) { s.HostNetwork = true }),
		"nodename":    withSpec(func(s *corev1.PodSpec) { s.NodeName = "n1" }),
		"opted-out":   withSpec(func(s *corev1.PodSpec) { s.Tolerations = unreachableFor(300) }),
	} {
		out[name] = workload{edit, admitted}
	}
	return out
}

// Only stateless pods fail over. All others stay for 300 s.
func TestFastFailoverAppliesToStatelessPods(t *testing.T) {
	const admitted = 300
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		n1 := w.node(1)
		createClaims(w)
		staying := deploy(w, ineligibleWorkloads(admitted))
		moving := map[string]workload{
			"plain":     {nil, admitted},
			"configmap": {withVolume(corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{}}), admitted},
			"rwx":       {withClaim("nfs-rwx"), admitted},
			"own-6s": {edit: func(d *appsv1.Deployment) {
				withClaim("nfs-rwo")(d)
				d.Spec.Template.Spec.Tolerations = unreachableFor(6)
			}},
		}
		pods := deploy(w, moving)
		failNode(w, n1)
		time.Sleep(9 * time.Second)
		for app := range moving {
			if now := activePods(w, app); len(now) != 1 || now[0] == pods[app] {
				t.Errorf("%s: pod %s became %v", app, pods[app], now)
			}
		}
		time.Sleep(285 * time.Second)
		for app, pod := range staying {
			if now := activePods(w, app); !slices.Equal(now, []string{pod}) {
				t.Errorf("%s: pod %s became %v", app, pod, now)
			}
		}
		remove[*appsv1.Deployment](w, "default", "nodename") // Without admission, its next pods tolerate nothing.
		w.within(10*time.Second, "the eviction", leaves(w, staying["hostpath"]))
	})
}

// A pod whose replacement cannot be created, scheduled or started survives the outage of its node.
func TestOriginalOutlivesAFailedReplacement(t *testing.T) {
	for name, tc := range map[string]struct {
		edit   func(*appsv1.Deployment)
		denied bool
		during int
	}{
		"denied":        {denied: true, during: 1},
		"unschedulable": {edit: withSpec(func(s *corev1.PodSpec) { s.NodeSelector = map[string]string{"pinned": "yes"} }), during: 2},
		"never ready":   {edit: withSpec(func(s *corev1.PodSpec) { s.Containers[0].Image = "bad" }), during: 2},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				_, stop := w.manage("a")
				defer stop()
				n1 := w.node(1)
				change(w, "n1", func(n *corev1.Node) { n.Labels = map[string]string{"pinned": "yes"} })
				original := deploy(w, map[string]workload{"app": {tc.edit, 300}})["app"]
				if tc.denied {
					w.cluster.Fail(func(_ string, req any) error { return refusePods(req) })
				}
				failNode(w, n1)
				time.Sleep(time.Minute)
				if now := activePods(w, "app"); len(now) != tc.during || !slices.Contains(now, original) {
					t.Errorf("during the outage, pod %s became %v", original, now)
				}
				n1.become(answering)
				time.Sleep(10 * time.Second)
				if now := activePods(w, "app"); !slices.Equal(now, []string{original}) {
					t.Errorf("after the outage, pod %s became %v", original, now)
				}
			})
		})
	}
}

// An administrator's default applies to every pod, and disables fast failover.
func TestUnreachableFlagDisablesFastFailover(t *testing.T) {
	for _, seconds := range []int64{6, 300} {
		inWorld(t, func(w *world) {
			_, stop := w.manageWith("a", func(c *controllermanager.Config) { c.UnreachableSeconds = &seconds })
			defer stop()
			n1 := w.node(1)
			workloads := map[string]workload{"plain": {nil, seconds}, "hostpath": ineligibleWorkloads(seconds)["hostpath"]}
			pods := deploy(w, workloads)
			failNode(w, n1)
			time.Sleep(20 * time.Second)
			for app, pod := range pods {
				if now := activePods(w, app); slices.Equal(now, []string{pod}) != (seconds == 300) {
					t.Errorf("%s with a default of %d s: pod %s became %v", app, seconds, pod, now)
				}
			}
		})
	}
}

// Sets without a Deployment fail over, unless another controller owns them. Pods without a controller stay.
func TestFailoverOfOtherOwners(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		n1 := w.node(1)
		template := func(app string) *corev1.PodTemplateSpec {
			return &corev1.PodTemplateSpec{Labels: map[string]string{"app": app}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "v1"}}}}
		}
		meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "default", Name: name} }
		set := func(app string) *appsv1.ReplicaSet {
			return &appsv1.ReplicaSet{ObjectMeta: meta(app), Spec: appsv1.ReplicaSetSpec{Selector: &metav1.LabelSelector{MatchLabels: template(app).Labels}, Template: *template(app)}}
		}
		owner := create(w, &corev1.ConfigMap{ObjectMeta: meta("operator")})
		owned := set("owned")
		owned.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap"))}
		create(w, owned)
		create(w, set("rs"))
		create(w, &corev1.ReplicationController{ObjectMeta: meta("rc"), Spec: corev1.ReplicationControllerSpec{Selector: template("rc").Labels, Template: template("rc")}})
		create(w, &corev1.Pod{Namespace: "default", Name: "bare", Labels: template("bare").Labels, Spec: template("bare").Spec})
		time.Sleep(5 * time.Second)
		pods := list[*corev1.Pod](w)
		for _, pod := range pods {
			change(w, pod.Name, func(p *corev1.Pod) { p.Spec.Tolerations = unreachableFor(300) })
		}
		failNode(w, n1)
		time.Sleep(20 * time.Second)
		var stayed []string
		for _, pod := range pods {
			if !leaves(w, pod.Name)() {
				stayed = append(stayed, pod.Labels["app"])
			}
		}
		if len(pods) != 4 || !slices.Equal(stayed, []string{"bare", "owned"}) {
			t.Errorf("of %d pods, %v stayed", len(pods), stayed)
		}
	})
}
