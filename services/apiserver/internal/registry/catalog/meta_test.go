package catalog_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func withLabels(count int) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Namespace: "default", Name: "a", ResourceVersion: "1", Labels: map[string]string{}}
	for i := range count {
		meta.Labels[fmt.Sprint("k", i)] = ""
	}
	return meta
}

func TestMetadataIsBoundedButStoredObjectsCanShrink(t *testing.T) {
	const tooMany = "metadata.labels: Too many: must have at most 4096 items"
	configMaps := kindtest.Kind(t, "configmaps")
	configMap := func(labels int) *corev1.ConfigMap { return &corev1.ConfigMap{ObjectMeta: withLabels(labels)} }
	kindtest.WantErrors(t, configMaps.ValidateMeta(configMap(4096)))
	kindtest.WantErrors(t, configMaps.ValidateMeta(configMap(4097)), tooMany)
	kindtest.WantErrors(t, configMaps.ValidateMetaUpdate(configMap(4999), configMap(5000)))
	kindtest.WantErrors(t, configMaps.ValidateMetaUpdate(configMap(5001), configMap(5000)), tooMany)

	templates := kindtest.Kind(t, "podtemplates")
	template := func(labels int) *corev1.PodTemplate {
		return &corev1.PodTemplate{Template: corev1.PodTemplateSpec{ObjectMeta: withLabels(labels)}}
	}
	kindtest.WantErrors(t, templates.ValidateCreate(template(4097)), "template."+tooMany)
	kindtest.WantErrors(t, templates.ValidateUpdate(template(4999), template(5000)))
}
