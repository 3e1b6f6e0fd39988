package main

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

const shopProto = `file {
	name: "shop.proto" package: "shop" syntax: "proto3"
	service {
		name: "Shop"
		method {name: "Buy" input_type: ".shop.Order" output_type: ".shop.Order"}
		method {name: "Audit" input_type: ".shop.Stored" output_type: ".shop.Stored"}
	}
	message_type {name: "Order" field {name: "item" number: 1 type: TYPE_MESSAGE type_name: ".shop.Item"}}
	message_type {name: "Item" field {name: "size" number: 1 type: TYPE_ENUM type_name: ".shop.Size"} field {name: "price" number: 2 type: TYPE_INT32}}
	message_type {name: "Stored" field {name: "key" number: 1 type: TYPE_BYTES}}
	enum_type {name: "Size" value {name: "NONE" number: 0} value {name: "LARGE" number: 7}}
}`

func parseProtos(t *testing.T, text string) *protoregistry.Files {
	t.Helper()
	var set descriptorpb.FileDescriptorSet
	if err := prototext.Unmarshal([]byte(text), &set); err != nil {
		t.Fatal(err)
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestProtoChanges(t *testing.T) {
	before := parseProtos(t, shopProto)
	after := parseProtos(t, strings.NewReplacer(
		`name: "Buy"`, `name: "Buy" server_streaming: true`, "Audit", "Check", "TYPE_INT32", "TYPE_INT64", "number: 7", "number: 8", `"key"`, `"id"`,
	).Replace(shopProto))
	const (
		price = "shop.Item.price: has type int32 in the release, but no longer"
		large = "shop.LARGE: has number 7 in the release, but no longer"
		audit = "shop.Shop.Audit: removed"
		buy   = "shop.Shop.Buy: returns shop.Order in the release, but no longer"
		key   = "shop.Stored.key: removed"
	)
	for shown, want := range map[manual][]string{
		"Buy and Audit":                    nil,
		"| `shop.Shop` | `Buy` |\nAudit":   {price, large, buy},
		"An error has a `shop.Stored`.":    {key},
		"See [it](../../proto/shop.proto)": {price, large, audit, buy, key},
	} {
		t.Run(string(shown), func(t *testing.T) { expect(t, protoChanges(before, after, shown), want...) })
	}
	all := protoChanges(before, after, "proto/shop.proto")
	expect(t, withoutSteps(all, "`Item.price`, `shop.Shop.Audit`, `LARGE`, `Buy`, `key`", nil), buy, key)
}
