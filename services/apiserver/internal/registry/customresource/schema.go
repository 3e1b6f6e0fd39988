package customresource

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
)

// source is a CRD's schema, encoded and compressed. Servers have many CRDs but use few, and a parsed schema
// takes about eighty times as much memory.
//
// Each call creates its own zstd coder, which is cheap by comparison. A shared coder would hold its memory
// permanently, and its channels would belong to the first synctest bubble that used it.
type source []byte

// newSource normalizes a schema in place, and returns an error unless the schema is structural.
func newSource(schema *apiextensionsv1.CustomResourceValidation) (source, error) {
	if schema == nil || schema.OpenAPIV3Schema == nil {
		return nil, nil
	}
	NormalizeSchema(schema.OpenAPIV3Schema) // A stored CRD is not defaulted when it is read.
	properties, err := toInternal(schema.OpenAPIV3Schema)
	if err != nil {
		return nil, err
	}
	if _, err := structural.NewStructural(properties); err != nil {
		return nil, err
	}
	plain, err := schema.OpenAPIV3Schema.Marshal()
	if err != nil {
		return nil, err
	}
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	return packer.EncodeAll(plain, nil), nil
}

// properties decodes the schema.
func (s source) properties() (*apiextensions.JSONSchemaProps, error) {
	if s == nil {
		return &apiextensions.JSONSchemaProps{}, nil
	}
	unpacker, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, err
	}
	defer unpacker.Close()
	plain, err := unpacker.DecodeAll(s, nil)
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	var defined apiextensionsv1.JSONSchemaProps
	if err := defined.Unmarshal(plain); err != nil {
		return nil, err
	}
	return toInternal(&defined)
}

func toInternal(defined *apiextensionsv1.JSONSchemaProps) (*apiextensions.JSONSchemaProps, error) {
	out := &apiextensions.JSONSchemaProps{}
	err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(defined, out, nil)
	return out, err
}

func (s source) structural() (*structural.Structural, error) {
	properties, err := s.properties()
	if err != nil {
		return nil, err
	}
	return structural.NewStructural(properties)
}
