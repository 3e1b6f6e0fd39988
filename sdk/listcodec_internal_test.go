package sdk

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	corev1 "k8s.io/api/core/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

func TestListCodecDecodesAcrossFrames(t *testing.T) {
	response := &apiv1.ListResponse{ResourceVersion: "12", ContinueToken: "next", RemainingItemCount: 3}
	if fields := response.ProtoReflect().Descriptor().Fields().Len(); fields != 4 {
		t.Fatalf("a list response has %d fields; add the new fields to listPart", fields)
	}
	var want []*corev1.ConfigMap
	for i, size := range []int{0, 1, listPartSize - 20, 3 * listPartSize, 100, listPartSize, 7} {
		data := map[string]string{"a": strings.Repeat("b", size)}
		want = append(want, &corev1.ConfigMap{Name: strconv.Itoa(i), Data: data})
		object, _ := Encode(want[i])
		response.Objects = append(response.Objects, object)
	}
	encoded, _ := proto.Marshal(response)
	response.Objects = nil
	for _, frameSize := range []int{7, 16 << 10, len(encoded)} {
		codec, got, err := unmarshalList[*corev1.ConfigMap](encoded, frameSize)
		items, invalid := listed[*corev1.ConfigMap](codec)
		if err != nil || invalid != nil || !proto.Equal(got, response) || !reflect.DeepEqual(items, want) {
			t.Errorf("frames of %d bytes: the response differs; errors %v and %v", frameSize, err, invalid)
		}
		if _, _, err := unmarshalList[*corev1.ConfigMap](encoded[:2*listPartSize], frameSize); err == nil {
			t.Errorf("frames of %d bytes: a truncated response was accepted", frameSize)
		}
		codec, _, err = unmarshalList[*corev1.Pod](encoded, frameSize)
		if _, invalid := listed[*corev1.Pod](codec); err != nil || invalid == nil {
			t.Errorf("frames of %d bytes: the errors for another type are %v and %v, want only the second", frameSize, err, invalid)
		}
	}
}

func unmarshalList[T AnyObject](encoded []byte, frameSize int) (*listCodec, *apiv1.ListResponse, error) {
	var frames mem.BufferSlice
	for frame := range slices.Chunk(encoded, frameSize) {
		frames = append(frames, mem.SliceBuffer(frame))
	}
	codec, response := newListCodec(func(a *anypb.Any) (AnyObject, error) { return unwrap[T](a) }), &apiv1.ListResponse{}
	return codec, response, codec.Unmarshal(frames, response)
}
