package plan_test

import (
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestInvalidSysctlRejectsANewDockerContainer(t *testing.T) {
	o := plan.Observed{Pod: &corev1.Pod{}, Done: plan.Run}
	o.SetupErr = fmt.Errorf("create sandbox: %w", &runtime.SysctlError{Cause: errors.New("no such sysctl")})
	if p := plan.Decide(&o); p.Failure != nil {
		t.Errorf("a pod without options fails: %+v", p.Failure)
	}
	o.Pod.Annotations = map[string]string{dockercompat.ContainerOptions: "{}"}
	if p := plan.Decide(&o); p.Step != plan.Finish || !p.Failure.Rejected || p.Failure.Message != "Pod was rejected: no such sysctl" {
		t.Errorf("a new pod has the plan %+v", p)
	}
	o.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{ContainerID: "before-the-reboot"}}
	if p := plan.Decide(&o); p.Failure != nil {
		t.Errorf("a pod that has run fails: %+v", p.Failure)
	}
}
