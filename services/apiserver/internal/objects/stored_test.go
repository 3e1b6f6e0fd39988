package objects_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// The state compresses the later objects, and a list must know their sizes without unpacking them.
func TestProtobufMatchesTheEncoder(t *testing.T) {
	s, _ := objectstest.NewOver(t, objectstest.NewReplica())
	for i := range 200 {
		c := configMap(fmt.Sprint("c", i), nil)
		c.Annotations = map[string]string{"a": strings.Repeat("a", 16_100+i)}
		create(t, s, "ConfigMap", c)
	}
	page, err := s.List(admin, target(t, s, "ConfigMap", ""), objects.ListOptions{})
	if err != nil || len(page.Items) != 200 {
		t.Fatal(len(page.Items), err)
	}
	for _, item := range page.Items {
		obj, err := item.Decode()
		if err != nil {
			t.Fatal(err)
		}
		whole, _ := obj.Marshal()
		size, _ := item.Sized()
		if !bytes.Equal(item.Protobuf(), whole) || size != len(whole) {
			t.Errorf("%s: wrong bytes or size", obj.GetName())
		}
		partial, _ := (&metav1.PartialObjectMetadata{ObjectMeta: obj.(*corev1.ConfigMap).ObjectMeta}).Marshal()
		if !bytes.Equal(item.Metadata(), partial) || !bytes.Equal(item.AppendMetadata(nil), partial) {
			t.Errorf("%s: wrong metadata", obj.GetName())
		}
	}
}
