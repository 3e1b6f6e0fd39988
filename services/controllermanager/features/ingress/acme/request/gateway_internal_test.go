package request

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

func TestAMistypedAnnotationOfAGatewayIsRefused(t *testing.T) {
	a := OfGateway(&gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"muster.io/certificates": "a", RetryKey: "1", "example.com/a": "b"}}})
	if a == nil || len(a.Rejections) != 1 || !strings.Contains(a.Rejections[0], "unknown annotation muster.io/certificates") {
		t.Errorf("got %+v", a)
	}
}
