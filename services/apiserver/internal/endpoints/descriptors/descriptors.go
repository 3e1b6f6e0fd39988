// Package descriptors provides the protobuf descriptors of the Kubernetes API to gRPC reflection, so that
// clients such as grpcurl can encode and decode the objects in a google.protobuf.Any.
package descriptors

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"fmt"
	"io"
	"sync"
	"weak"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

//go:generate ../../../../../scripts/build/descriptors

// kubernetes is a FileDescriptorSet, made by scripts/build/descriptors from the protos of
// k8s.io/api and k8s.io/apimachinery.
//
//go:embed kubernetes.binpb.gz
var kubernetes []byte

// Resolver finds the linked descriptors and those of Kubernetes. The latter take several MB, so they are
// built on demand and garbage collected once unused. The zero value is ready, and safe for concurrent use.
type Resolver struct {
	mu    sync.Mutex
	files weak.Pointer[protoregistry.Files]
}

// FindFileByPath returns a file, such as "k8s.io/api/core/v1/generated.proto". The
// error is protoregistry.NotFound when there is none.
func (r *Resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if f, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
		return f, nil
	}
	files, err := r.load()
	if err != nil {
		return nil, err
	}
	return files.FindFileByPath(path)
}

// FindDescriptorByName looks up a full name, such as "k8s.io.api.core.v1.Pod". The error is
// protoregistry.NotFound if there is no such descriptor.
func (r *Resolver) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err == nil {
		return d, nil
	}
	files, err := r.load()
	if err != nil {
		return nil, err
	}
	return files.FindDescriptorByName(name)
}

func (r *Resolver) load() (*protoregistry.Files, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if files := r.files.Value(); files != nil {
		return files, nil
	}
	files, err := build()
	if err != nil {
		return nil, fmt.Errorf("build descriptors of Kubernetes: %w", err)
	}
	r.files = weak.Make(files)
	return files, nil
}

func build() (*protoregistry.Files, error) {
	unpacked, err := gzip.NewReader(bytes.NewReader(kubernetes))
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(unpacked)
	if err != nil {
		return nil, err
	}
	set := &descriptorpb.FileDescriptorSet{}
	if err := proto.Unmarshal(raw, set); err != nil {
		return nil, err
	}
	return protodesc.NewFiles(set)
}
