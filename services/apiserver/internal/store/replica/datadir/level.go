package datadir

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// raisePrefix starts a log entry that raises the feature level. No protobuf message starts with it.
const raisePrefix = 0

// EncodeRaise encodes a log entry that raises the feature level.
func EncodeRaise(to *storev1.Raise) []byte {
	data, err := proto.MarshalOptions{}.MarshalAppend([]byte{raisePrefix}, to)
	if err != nil {
		panic(fmt.Sprintf("encode feature level: %v", err)) // the version is a build constant
	}
	return data
}

// RaiseOf returns the encoded Raise of a log entry that holds one.
func RaiseOf(data []byte) ([]byte, bool) {
	if len(data) == 0 || data[0] != raisePrefix {
		return nil, false
	}
	return data[1:], true
}
