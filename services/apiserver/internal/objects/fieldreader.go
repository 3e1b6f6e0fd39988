package objects

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// plainField is a string that is read from an object's encoding without decoding the rest.
type plainField struct {
	name string
	path []protowire.Number // of the messages that it is in, and its own
}

// plainOf locates a field that is among the kind's PlainFields.
func plainOf(k *registry.Kind, name string) (plainField, bool) {
	if !slices.Contains(k.PlainFields, name) || k.Stored != nil || k.Conversion != nil {
		return plainField{}, false
	}
	f := plainField{name: name}
	t := reflect.TypeOf(k.New()).Elem()
	for part := range strings.SplitSeq(name, ".") {
		i := slices.IndexFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
			called, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return called == part
		})
		if i < 0 {
			return plainField{}, false
		}
		at := reflect.VisibleFields(t)[i]
		// As in `protobuf:"bytes,3,opt,name=status"`.
		options := strings.Split(at.Tag.Get("protobuf"), ",")
		number, err := strconv.Atoi(options[min(1, len(options)-1)])
		if err != nil {
			return plainField{}, false
		}
		f.path, t = append(f.path, protowire.Number(number)), at.Type
	}
	return f, t.Kind() == reflect.String
}
