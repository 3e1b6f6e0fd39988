package request

import (
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

func TestAMistypedAnnotationOfAGatewayIsRefused(t *testing.T) {
	a := OfGateway(&gatewayv1.Gateway{Annotations: map[string]string{"muster.io/certificates": "a", RetryKey: "1", "example.com/a": "b"}})
	if a == nil || len(a.Rejections) != 1 || !strings.Contains(a.Rejections[0], "unknown annotation muster.io/certificates") {
		t.Errorf("got %+v", a)
	}
}
