package storage

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/musterhq/muster/internal/process/badflag"
)

// Field is a part of a Config, named as in muster.backup.v1.Destination.
type Field string

// The fields that an error can be about.
const (
	FieldLocation    Field = "location"
	FieldEndpoint    Field = "endpoint"
	FieldRegion      Field = "region"
	FieldAddressing  Field = "addressing"
	FieldCredentials Field = "credentials"
	FieldCA          Field = "ca"
)

// Fault is an error about one field, which a form can show alongside that field.
type Fault struct {
	Field Field
	// Reason names no flag, unlike Err.
	Reason string
	Err    error
}

// Error implements error.
func (f *Fault) Error() string { return f.Err.Error() }

// Unwrap returns Err.
func (f *Fault) Unwrap() error { return f.Err }

// badFlag returns the Fault for a rule such as "must be a URL".
func badFlag(field Field, flag, rule string) error {
	return &Fault{Field: field, Reason: "the value " + rule, Err: badflag.Errorf(flag, "--%s %s", flag, rule)}
}

// s3Faults explain the error codes that S3 providers share.
var s3Faults = map[string]Fault{
	"NoSuchBucket":                 {Field: FieldLocation, Reason: "the bucket does not exist: create it first"},
	"InvalidAccessKeyId":           {Field: FieldCredentials, Reason: "the provider does not know this access key"},
	"SignatureDoesNotMatch":        {Field: FieldCredentials, Reason: "the secret key does not match the access key"},
	"AccessDenied":                 {Field: FieldCredentials, Reason: "access is denied: the key must be valid, and may need permission for this bucket"},
	"AuthorizationHeaderMalformed": {Field: FieldRegion, Reason: "the bucket is in another region"},
}

// IsGone reports whether an error of List means that the destination's bucket or directory does not exist.
func IsGone(s Storage, err error) bool {
	if _, isDirectory := s.(*Directory); isDirectory {
		return errors.Is(err, fs.ErrNotExist)
	}
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response.Code == minio.NoSuchBucket
}

// FaultOf returns the field that causes an error of New or of a Storage. It returns nil if no field is known to do so.
func FaultOf(err error) *Fault {
	if fault, ok := errors.AsType[*Fault](err); ok {
		return fault
	}
	response, _ := errors.AsType[minio.ErrorResponse](err)
	if fault, ok := s3Faults[response.Code]; ok {
		fault.Err = err
		return &fault
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &Fault{Field: FieldCA, Reason: "the endpoint's certificate is not trusted: " + cause.Err.Error(), Err: err}
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return &Fault{Field: FieldEndpoint, Reason: "the endpoint does not use TLS: if you trust its network, begin its URL with http://", Err: err}
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return &Fault{Field: FieldEndpoint, Reason: "the server cannot reach the endpoint: " + cause.Err.Error(), Err: err}
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return &Fault{Field: FieldLocation, Reason: "the server cannot use the directory: " + cause.Err.Error(), Err: err}
	}
	return nil
}
