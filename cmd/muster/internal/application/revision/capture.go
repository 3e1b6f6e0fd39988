package revision

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/printable"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

const (
	// captureTimeout is the longest call that a server allows.
	captureTimeout = 2 * time.Hour
	// The user hears of a capture after firstProgress, and then at each progressInterval.
	firstProgress    = 5 * time.Second
	progressInterval = 30 * time.Second
)

// Captured is what the user must learn about the moment before an update. It is empty if no moment was due.
type Captured struct {
	Note     string
	Warnings []string
}

// Capture takes the moment before a content replaces the newest revision, if policy/capture calls for one. Call it before
// Claim: a retry then finds its content claimed, and does not capture what the first attempt has changed. An application
// without a revision may have data. repeatsTasks is as in capture.Update. progress is called while a
// capture is slow.
//
// A failure is only a warning, unless the user has requested the capture with capture.Always. A rollback always continues,
// because it may be what repairs the application.
func (s *Store) Capture(ctx context.Context, r Request, content Content, repeatsTasks bool, progress func(note string)) (Captured, error) {
	number, mode, isDue := s.planCapture(r, content, repeatsTasks)
	if !isDue {
		return Captured{}, nil
	}
	response, err := s.requestCapture(ctx, number, mode, progress)
	switch code := status.Code(err); {
	case err == nil:
	case ctx.Err() != nil, code == codes.Aborted: // Claim reports an interruption or a conflict.
		return Captured{}, nil
	case number == 0 && code == codes.PermissionDenied: // Every deployment of a user who may not write the record is the first.
		return Captured{}, nil
	default:
		response = &recoveryv1.CaptureResponse{Skipped: recoveryv1.Skip_SKIP_FAILED, Detail: status.Convert(err).Message()}
	}
	isMissing := response.GetMoment() == "" && response.GetSkipped() != recoveryv1.Skip_SKIP_NOT_APPLICABLE
	if isMissing && mode == capture.Always && r.Restores == 0 {
		return Captured{}, fmt.Errorf("the data cannot be captured before this update: %s. To update without a restore point, set %s to auto",
			printable.Escape(response.GetDetail()), s.captureSetting())
	}
	return s.describeCapture(response, r.Client.Client), nil
}

func (s *Store) requestCapture(ctx context.Context, number int, mode capture.Mode, progress func(string)) (*recoveryv1.CaptureResponse, error) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	ctx, cancel := context.WithTimeout(ctx, captureTimeout)
	defer cancel()
	r := &recoveryv1.CaptureRequest{
		Namespace: s.ID.Namespace, Application: string(s.ID.Kind) + "/" + s.ID.Name, Revision: int32(number), Force: mode == capture.Always,
	}
	reporting.Go(func() { s.reportCapture(ctx, r, progress) })
	return recoveryv1.NewCaptureServiceClient(s.API.Conn()).Capture(ctx, r)
}

// reportCapture reports what the server is doing, until ctx ends.
func (s *Store) reportCapture(ctx context.Context, r *recoveryv1.CaptureRequest, progress func(string)) {
	begin := time.Now()
	request := &recoveryv1.GetCaptureProgressRequest{Namespace: r.GetNamespace(), Application: r.GetApplication()}
	for delay := firstProgress; wait.Sleep(ctx, delay); delay = progressInterval {
		// The note is useful without the server's part.
		response, _ := recoveryv1.NewCaptureServiceClient(s.API.Conn()).GetCaptureProgress(ctx, request)
		note := fmt.Sprintf("the update is waiting for a capture of the data (%v so far)", time.Since(begin).Round(time.Second))
		if response.GetProgress() != "" {
			note += ": " + printable.Escape(response.GetProgress())
		}
		if ctx.Err() == nil {
			progress(note)
		}
	}
}

func (s *Store) captureSetting() string {
	if s.ID.Kind == application.Compose {
		return "x-muster.capture_on_update"
	}
	return "the annotation " + capture.Annotation
}

func (s *Store) planCapture(r Request, content Content, repeatsTasks bool) (number int, mode capture.Mode, isDue bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	number = s.record.Number()
	if r.SkipCapture || r.Replans != 0 || s.isNewest(content.encode()) {
		return number, mode, false
	}
	previous, err := s.content(number) // Without it, all workloads count as new.
	mode = content.Capture
	if r.Restores != 0 && err == nil { // The user's latest choice applies.
		mode = previous.Capture
	}
	if mode == capture.Never {
		return number, mode, false
	}
	update := capture.Update{
		Before:         decodeAll(previous),
		After:          decodeAll(content),
		RepeatsTasks:   repeatsTasks,
		SkipsTasks:     r.Restores != 0,
		ChangesUnknown: content.Omitted != previous.Omitted,
	}
	return number, mode, update.Endangers()
}

func decodeAll(content Content) (objects []prune.Object) {
	for _, manifest := range content.Objects {
		if o, err := prune.Decode(manifest); err == nil { // The server reports an invalid manifest.
			objects = append(objects, o)
		}
	}
	return objects
}

func (s *Store) describeCapture(r *recoveryv1.CaptureResponse, client application.Client) (c Captured) {
	skipped := "the data is not captured before this update: " + printable.Escape(r.GetDetail())
	switch r.GetSkipped() {
	case recoveryv1.Skip_SKIP_UNSPECIFIED:
		c.Note = s.describeMoment(r, client)
	case recoveryv1.Skip_SKIP_NOT_APPLICABLE:
	case recoveryv1.Skip_SKIP_DISABLED:
		c.Note = skipped
	default:
		c.Warnings = []string{skipped}
	}
	for _, warning := range r.GetWarnings() {
		c.Warnings = append(c.Warnings, "the captured data may be inconsistent: "+printable.Escape(warning))
	}
	return c
}

func (s *Store) describeMoment(r *recoveryv1.CaptureResponse, client application.Client) string {
	at := r.GetMoment() // The restore searches for the namespace, which may not be that of the record.
	if r.GetRevision() != 0 {
		at = fmt.Sprintf("revision/%d -n %s", r.GetRevision(), s.ID.Namespace)
	}
	text := "the data is captured"
	if r.GetBackup() {
		text += " in a backup, which only administrators can restore"
	}
	if omitted := r.GetOmitted(); len(omitted) > 0 {
		text += ", except for PVC " + strings.Join(omitted, ", ")
	}
	if client == application.Dashboard {
		return printable.Escape(text + "; the tab Restore points can return to it")
	}
	text = fmt.Sprintf("%s; `muster restore %s --at %s` returns to it", text, s.ID.Name, at)
	return printable.Escape(text + s.describeEarlierData())
}

// describeEarlierData returns a sentence if the newest revision may have damaged the data, or "". After several attempts
// at one update, the last capture is rarely the one that the user wants.
func (s *Store) describeEarlierData() string {
	record := s.Record()
	newest := record.Newest()
	if newest == nil || newest.Outcome == application.Succeeded || record.Previous() == nil {
		return ""
	}
	return fmt.Sprintf(". Revision %d did not succeed, so `--at revision/%d` may have better data", newest.Number, record.Previous().Number)
}
