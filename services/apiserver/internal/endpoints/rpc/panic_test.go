package rpc_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	corev1 "k8s.io/api/core/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// A panic behind calls that share a stream is the answer of those calls, and the stream
// and the process go on.
func TestPanicBehindExchangedCalls(t *testing.T) {
	replica := objectstest.NewReplica()
	e := exchange(t, dialOver(t, replica))
	create := func(name string) *apiv1.Call {
		cm := &corev1.ConfigMap{Namespace: "default", Name: name}
		return doing(creating(pack(t, cmType, cm), false))
	}
	get := func(name string) *apiv1.Call {
		return &apiv1.Call{Request: &apiv1.Call_Get{Get: &apiv1.GetRequest{Key: &apiv1.ObjectKey{Type: cmType, Namespace: "default", Name: name}}}}
	}
	oops := func() { panic("oops") }
	for _, step := range []struct {
		what string
		arm  func()
		want codes.Code
	}{
		{"a write that panics", func() { replica.BeforeApply = oops }, codes.Internal},
		{"a read that panics", func() { replica.BeforeRead = oops }, codes.Internal},
		{"what comes after", func() {}, codes.OK},
	} {
		step.arm()
		call := create("a")
		if replica.BeforeRead != nil {
			call = get("a")
		}
		if got := codes.Code(e.ask(call)[0].GetFailure().GetCode()); got != step.want {
			t.Errorf("%s: %v, want %v", step.what, got, step.want)
		}
	}
}
