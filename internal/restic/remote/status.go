package remote

import (
	"errors"
	"strconv"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/restic"
)

// The ErrorInfo in the status of a failed transfer, and the keys of its metadata.
const (
	infoDomain = "muster.io"
	infoReason = "TRANSFER_FAILED"

	keyVolume     = "volume"
	keyBusy       = "busy"
	keyDamage     = "damage"
	keyFile       = "file"
	keyNotIndexed = "notIndexed"
)

// VolumeError attributes an error to one volume of a group. A failed capture is the error of every volume in the group.
type VolumeError struct {
	Handle string
	Err    error
}

func (e *VolumeError) Error() string { return e.Err.Error() }
func (e *VolumeError) Unwrap() error { return e.Err }

// Status returns the gRPC error with which a node ends a call. It carries ErrTooBusy, and the fields of a VolumeError and
// of a restic.DamageError, to the server.
func Status(code codes.Code, err error) error {
	fields := map[string]string{}
	if failed, ok := errors.AsType[*VolumeError](err); ok {
		fields[keyVolume] = printable(failed.Handle)
	}
	if errors.Is(err, ErrTooBusy) {
		fields[keyBusy] = "true"
	}
	if damage, ok := errors.AsType[*restic.DamageError](err); ok {
		fields[keyDamage] = printable(damage.Message)
		fields[keyFile] = printable(damage.File)
		fields[keyNotIndexed] = strconv.FormatBool(damage.NotIndexed)
	}
	plain := status.New(code, strings.ToValidUTF8(err.Error(), "?"))
	detailed, unencoded := plain.WithDetails(&errdetails.ErrorInfo{Domain: infoDomain, Reason: infoReason, Metadata: fields})
	if unencoded != nil {
		return plain.Err()
	}
	return detailed.Err()
}

// fieldsOf returns what Status has attached, or nil.
func fieldsOf(s *status.Status) map[string]string {
	for _, detail := range s.Details() {
		info, ok := detail.(*errdetails.ErrorInfo)
		if ok && info.GetDomain() == infoDomain && info.GetReason() == infoReason {
			return info.GetMetadata()
		}
	}
	return nil
}

// damageOf returns the damage that a status with the code DataLoss reports.
func damageOf(s *status.Status) *restic.DamageError {
	fields := fieldsOf(s)
	if fields[keyDamage] == "" {
		return &restic.DamageError{Message: printable(s.Message())}
	}
	return &restic.DamageError{
		Message:    printable(fields[keyDamage]),
		File:       fields[keyFile],
		NotIndexed: fields[keyNotIndexed] == "true",
	}
}

// attribute returns an error as a VolumeError if the node has named one of a group's volumes as its cause.
func attribute(err error, volumes []Volume) error {
	named := fieldsOf(status.Convert(err))[keyVolume]
	for _, v := range volumes {
		if v.Handle == named {
			return &VolumeError{Handle: v.Handle, Err: err}
		}
	}
	return err
}
