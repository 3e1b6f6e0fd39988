//go:build long

package differential_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// decodeProtobuf returns an object as JSON. The additional key "protobuf" has the numbers of the outer fields as they
// were sent, because Go's decoder hides missing and repeated fields.
func decodeProtobuf(data []byte) any {
	envelope := bytes.TrimPrefix(data, []byte("k8s\x00"))
	var unknown runtime.Unknown
	if err := unknown.Unmarshal(envelope); err != nil {
		return err.Error()
	}
	out := object{"apiVersion": unknown.APIVersion, "kind": unknown.Kind}
	decoded, _, err := scheme.Codecs.UniversalDeserializer().Decode(data, nil, nil)
	if err == nil {
		err = json.Unmarshal([]byte(encode(decoded)), &out)
	}
	if err != nil && !runtime.IsNotRegisteredError(err) {
		return err.Error()
	}
	numbers := object{"envelope": fieldNumbers(envelope, 0), "object": fieldNumbers(unknown.Raw, 0)}
	if strings.HasSuffix(unknown.Kind, "List") {
		numbers["object"] = fieldNumbers(unknown.Raw, 1)
	}
	out["protobuf"] = numbers
	return out
}

// fieldNumbers lists the fields of a message, and those of its messages down to a depth.
func fieldNumbers(message []byte, depth int) string {
	var out []string
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return "malformed"
		}
		out = append(out, fmt.Sprint(number))
		if depth > 0 && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			out = append(out, "("+fieldNumbers(value, depth-1)+")")
		}
		message = message[size:]
	}
	return strings.Join(out, " ")
}

// decodeFrames returns the events of a watch in protobuf.
func decodeFrames(data []byte) any {
	events := []any{}
	for len(data) > 0 {
		end := 4 + binary.BigEndian.Uint32(data)
		var event metav1.WatchEvent
		if err := event.Unmarshal(data[4:end]); err != nil {
			return err.Error()
		}
		events = append(events, object{"type": event.Type, "object": decodeProtobuf(event.Object.Raw)})
		data = data[end:]
	}
	return events
}
