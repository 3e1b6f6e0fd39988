package resourceclaim_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/services/controllermanager/resourceclaim"
)

func TestGeneratedNamesAreValid(t *testing.T) {
	for dots := range 126 {
		for _, entry := range []string{"g", strings.Repeat("g", 63)} {
			pod := &corev1.Pod{Name: strings.Repeat("p.", dots) + "p"}
			name := resourceclaim.FromTemplate(pod, entry, &resourcev1.ResourceClaimTemplate{}, "abcde").Name
			if errs := validation.IsDNS1123Subdomain(name); len(errs) > 0 || len(name) > 63 {
				t.Errorf("name %q: %v", name, errs)
			}
		}
	}
}
