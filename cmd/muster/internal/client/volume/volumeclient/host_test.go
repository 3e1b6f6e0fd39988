package volumeclient_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
)

func TestALongNameDoesNotStandForAnotherNode(t *testing.T) {
	run(t, func(f *fixture) {
		ctx, suffix := f.t.Context(), strings.Repeat("-", 62)+"b"
		for _, name := range []string{"n2", "n1" + suffix, "n2" + suffix} {
			f.must(sdk.Create(ctx, f.Client, &corev1.Node{Name: name}))
		}
		f.start(func() error { return f.Move(ctx, f.get("a"), "n2"+suffix) })("hostname label of node n2")
		f.start(func() error { return f.MoveAll(ctx, "n1"+suffix, "") })("", "is not the primary of any volume")
		f.start(func() error { return f.MoveStandbys(ctx, "n2"+suffix) })("")
		f.start(func() error { return f.CancelAll(ctx, "n1"+suffix) })("hostname label of node n1")
		if strings.Contains(f.out.String(), "give up its copies") {
			f.t.Errorf("the command waited for the standbys of n2:\n%s", &f.out)
		}
	})
}
