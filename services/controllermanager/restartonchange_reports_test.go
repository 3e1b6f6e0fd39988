package controllermanager_test

import (
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
)

// Reloader restarted every workload after a leader change (issue 1089), missed some of the workloads that share a
// ConfigMap (701), and lost restarts to GitOps tools that write the workload (627).
func TestRestartOnChangeOfASharedConfigMap(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		configured(w, restartingWeb(2), 2)
		for i := range 4 {
			d := restartingWeb(2)
			d.Name = fmt.Sprint("web", i)
			d.Spec.Selector.MatchLabels["app"], d.Spec.Template.Labels["app"] = d.Name, d.Name
			create(w, d)
		}
		w.runs("one", 10)
		history := w.followPods(0)
		stop()
		w.cluster.Compact()
		w.manage("b")
		time.Sleep(time.Minute)
		if len(history().created) > 0 {
			w.t.Fatalf("a leader change created %v", history().created)
		}
		w.setMode("two")
		for i := range 10 {
			change(w, "web", func(d *appsv1.Deployment) {
				d.Spec.Template, d.Annotations["example.com/sync"] = restartingWeb(2).Spec.Template, fmt.Sprint(i)
			})
			time.Sleep(time.Second)
		}
		w.runs("two", 10)
		time.Sleep(time.Minute)
		if len(history().created) != 10 {
			w.t.Errorf("one change created %v", history().created)
		}
	})
}

// The annotation must not let its author observe a Secret that the pods do not use.
func TestRestartOnChangeIgnoresListedSecretsThatPodsDoNotUse(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		d := web(1, "v1")
		restarts(&d.ObjectMeta, &d.Spec.Template)
		d.Annotations[configrestart.Annotation], d.Spec.Template.Spec.Containers[0].EnvFrom = "secret/password,secret/missing", nil
		configured(w, d, 1)
		change(w, "password", func(s *corev1.Secret) { s.Data["p"] = []byte("2") })
		time.Sleep(time.Minute)
		for _, e := range list[*corev1.Event](w) {
			if e.InvolvedObject.Kind == "Deployment" && e.Reason != "ScalingReplicaSet" {
				w.t.Errorf("event %s: %s", e.Reason, e.Message)
			}
		}
	})
}

func TestRestartOnChangeLeavesAnotherSecretAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		d := restartingWeb(1)
		d.Annotations = nil
		configured(w, d, 1)
		other := create(w, &corev1.Secret{Type: corev1.SecretTypeOpaque,
			Namespace: "default", Name: configrestart.SecretPrefix + string(get[*appsv1.Deployment](w, "web").UID)})
		for _, value := range []string{"true", "false"} {
			change(w, "web", func(d *appsv1.Deployment) { d.Annotations[configrestart.Annotation] = value })
			time.Sleep(quiet)
			if get[*corev1.Secret](w, other.Name).ResourceVersion != other.ResourceVersion {
				w.t.Fatalf("the value %s changed the Secret", value)
			}
		}
		w.awaitEvent("RestartFailed", "is not of type")
	})
}
