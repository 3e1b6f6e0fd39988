package cause_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
)

func TestGatewaySignature(t *testing.T) {
	for c, want := range map[metav1.Condition]bool{
		{Type: "Accepted", Message: "by muster.io/gateway"}:                                                       true,
		{Type: "Programmed", Message: "listener a: there is no Secret a/b; reported by muster.io/gateway"}:        true,
		{Type: "ResolvedRefs", Message: "by muster.io/gateway"}:                                                   false,
		{Type: "Accepted", Message: "no longer served: the Gateway was deleted or belongs to another controller"}: false,
	} {
		if got := cause.HasGatewaySignature([]metav1.Condition{c}); got != want {
			t.Errorf("%s %q: signed = %t", c.Type, c.Message, got)
		}
	}
}
