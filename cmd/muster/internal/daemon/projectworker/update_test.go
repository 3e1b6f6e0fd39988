package projectworker_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
)

func TestADeploymentResetsVariablesThatOverrideTheFile(t *testing.T) {
	t.Parallel()
	const edit = `{"spec":{"template":{"spec":{"containers":[{"name":"db","env":[{"name":"PASSWORD","value":"by-hand"},{"name":"DEBUG","value":"1"}]}]}}}}`
	u := newAdmin(t).with("edit")
	u.ok(u.deploy(shop(), false))
	for _, value := range []string{password, "rotated"} {
		deployments := sdk.MetadataOf(u.api, sdk.TypeNameOf[*appsv1.Deployment]())
		must(u.api.Transact(t.Context(), deployments.PatchOp(u.namespace, "db", types.StrategicMergePatchType, []byte(edit), sdk.FieldManager("kubectl-set"))))
		input := shop()
		input.EnvFile = "PASSWORD=" + value + "\n"
		if review := u.ok(u.deploy(input, true)).text; !strings.Contains(review, "resets PASSWORD") || strings.Contains(review, "by-hand") {
			t.Errorf("the review is %s", review)
		}
		u.ok(u.deploy(input, false))
		if env := u.db().Spec.Template.Spec.Containers[0].Env; len(env) != 1 || env[0] != (corev1.EnvVar{Name: "DEBUG", Value: "1"}) {
			t.Errorf("with the password %s, the container has the variables %v", value, env)
		}
	}
}

func TestAnUpdateThatDoesNotFitStopsNothing(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("edit")
	u.ok(u.deploy(shop(), false))
	before := u.db().Generation
	huge := shop()
	huge.File = strings.Replace(huge.File, "    env_file:", "    mem_reservation: 9000g\n    env_file:", 1)
	u.fails(u.deploy(huge, false), "lower the pod's requests")
	if u.db().Generation != before {
		t.Error("the Deployment has changed")
	}
}
