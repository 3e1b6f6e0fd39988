package fleet

import (
	"bytes"
	"slices"
	"sync"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

var (
	watchCodec  = exchange.Codec()
	skimBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// skimmer decodes only the last event of each batch of initial events. Real agents would decode the rest on their
// own machines, not on the server's.
type skimmer struct {
	encoding.CodecV2
	request *apiv1.WatchRequest
}

// Unmarshal implements encoding.CodecV2.
func (s skimmer) Unmarshal(data mem.BufferSlice, v any) error {
	if s.request.GetResourceVersion() != "" {
		return s.CodecV2.Unmarshal(data, v)
	}
	buffer := skimBuffers.Get().(*[]byte)
	defer skimBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], data.Len())[:data.Len()]
	data.CopyTo(*buffer)
	for rest := *buffer; ; {
		_, _, size := protowire.ConsumeField(rest)
		if size < 0 || size == len(rest) {
			return s.CodecV2.Unmarshal(mem.BufferSlice{mem.SliceBuffer(bytes.Clone(rest))}, v)
		}
		rest = rest[size:]
	}
}
