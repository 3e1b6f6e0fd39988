package rpc

import "github.com/musterhq/muster/services/apiserver/internal/wire"

// named returns the namespace and name of an encoded object without decoding the rest. A malformed object has none.
func named(object []byte) (namespace, name string) {
	rawNamespace, _ := wire.Field(object, wire.Metadata, wire.Namespace)
	rawName, _ := wire.Field(object, wire.Metadata, wire.Name)
	return string(rawNamespace), string(rawName)
}
