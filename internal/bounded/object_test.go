package bounded_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/bounded"
)

// The generated decoders ignore the wire type of a map's value, and the high bits of a field number.
func TestLimitsCoverLenientProtobuf(t *testing.T) {
	field := func(tag uint64, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendVarint(nil, tag), value)
	}
	quantity := field(1<<3|2, []byte("1e-9999"))
	for name, data := range map[string][]byte{
		"well formed":  field(1<<3|2, field(2<<3|2, quantity)),
		"wire type":    field(1<<3|2, field(2<<3, quantity)),
		"field number": field(1<<35|1<<3|2, field(2<<3|2, quantity)),
	} {
		var decoded corev1.ResourceRequirements
		if err := decoded.Unmarshal(data); err != nil || len(decoded.Limits) != 1 {
			t.Fatalf("%s: the decoder does not reach the quantity: %v", name, err)
		}
		if bounded.CheckProtobuf(data, &decoded) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	valid, err := (&corev1.ResourceRequirements{Limits: corev1.ResourceList{"": {}, "e1234": resource.MustParse("1Ei")}}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if err := bounded.CheckProtobuf(valid, &corev1.ResourceRequirements{}); err != nil {
		t.Error(err)
	}
}
