package apiserver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

func TestOnlyWorkWithDataOutlastsAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		patient, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		expect := func(ctx context.Context, method string, want time.Duration) {
			got, _ := withCallTimeout(ctx, nil, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, _ any) (any, error) {
				deadline, _ := ctx.Deadline()
				return time.Until(deadline), nil
			})
			if got != want {
				t.Errorf("%s may take %v, want %v", method, got, want)
			}
		}
		expect(patient, recoveryv1.CaptureService_Capture_FullMethodName, time.Hour)
		expect(t.Context(), recoveryv1.CaptureService_Capture_FullMethodName, time.Minute)
		expect(patient, apiv1.ObjectService_Get_FullMethodName, time.Minute)
	})
}
