package volumeclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

// progressInterval is how often AwaitRestore queries the server.
const progressInterval = 500 * time.Millisecond

func recoveryError(operation string, err error) error {
	if err == nil {
		return nil
	}
	return grpccall.Wrap(operation, err)
}

// ListPoints returns the restore points of PVCs.
func ListPoints(ctx context.Context, client *sdk.Client, r *recoveryv1.ListPointsRequest) (listed *recoveryv1.ListPointsResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, trashTimeout)
	defer cancel()
	err = grpccall.Retry(ctx, func() (err error) {
		listed, err = recoveryv1.NewRecoveryServiceClient(client.Conn()).ListPoints(ctx, r)
		return err
	})
	return listed, recoveryError("list the restore points", err)
}

// PrintPoints writes a table of restore points.
func PrintPoints(out io.Writer, points []*recoveryv1.Point) error {
	if len(points) == 0 {
		_, err := fmt.Fprintln(out, "No restore points found.")
		return err
	}
	table := columns.NewWriter(out)
	_, _ = fmt.Fprintln(table, "PVC\tTIME\tUSED\tID\tDESCRIPTION")
	for _, p := range points {
		taken, used := "-", "-"
		if p.GetTime() != nil {
			taken = p.GetTime().AsTime().Format(time.RFC3339)
		}
		if p.GetEmpty() {
			used = "empty"
		} else if p.GetBytes() > 0 {
			used = bytesize.Format(p.GetBytes())
		}
		row := []string{p.GetClaim(), taken, used, p.GetId(), strings.TrimSuffix(p.GetDescription()+". "+p.GetUnavailable(), ". ")}
		for i, cell := range row {
			row[i] = printable.Escape(cell)
		}
		_, _ = fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	return table.Flush()
}

// Restore starts a restore, or describes it in a dry run.
func Restore(ctx context.Context, client *sdk.Client, r *recoveryv1.RestoreRequest) (*recoveryv1.RestoreResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, trashTimeout)
	defer cancel()
	started, err := recoveryv1.NewRecoveryServiceClient(client.Conn()).Restore(ctx, r)
	return started, recoveryError("restore PVC "+r.GetNamespace()+"/"+r.GetClaim(), err)
}

// DescribeRestore returns a restore's effects and warnings, one on each line.
func DescribeRestore(r *recoveryv1.RestoreResponse) string {
	var lines []string
	for _, effect := range r.GetEffects() {
		lines = append(lines, printable.Escape(effect))
	}
	for _, warning := range r.GetWarnings() {
		lines = append(lines, "Warning: "+printable.Escape(warning))
	}
	return strings.Join(lines, "\n")
}

// Restored is the result of the restore into a PVC.
type Restored struct {
	Text string
	// AwaitsPod means that the data is transferred only when a pod uses the PVC.
	AwaitsPod bool
}

// RestoreFailure is the server's reason why a restore has ended early.
type RestoreFailure string

func (f RestoreFailure) Error() string { return string(f) }

// AwaitRestore reports the progress of the restore into a PVC, and returns its result. replaced is the PersistentVolume
// that the restore replaces, if any.
func AwaitRestore(ctx context.Context, client *sdk.Client, r *recoveryv1.GetProgressRequest, replaced string, progress io.Writer) (Restored, error) {
	var reported string
	for {
		now, err := recoveryv1.NewRecoveryServiceClient(client.Conn()).GetProgress(ctx, r)
		message := printable.Escape(now.GetMessage())
		switch phase := now.GetPhase(); {
		case status.Code(err) == codes.Unavailable: // The next leader continues the restore.
		case err != nil:
			return Restored{}, recoveryError("follow the restore", err)
		case phase == recoveryv1.Phase_PHASE_FAILED:
			return Restored{}, RestoreFailure(message)
		case phase == recoveryv1.Phase_PHASE_AWAITING_POD:
			return Restored{Text: message, AwaitsPod: true}, nil
		case phase == recoveryv1.Phase_PHASE_IDLE && replaced != "" && now.GetVolume() == replaced:
			return Restored{}, errors.New("the restore was cancelled, because one of its PVCs was deleted")
		case phase == recoveryv1.Phase_PHASE_IDLE && now.GetVolume() == "":
			return Restored{}, errors.New("the restore was cancelled, and PVC " + r.GetClaim() + " has no volume")
		case phase == recoveryv1.Phase_PHASE_IDLE, phase == recoveryv1.Phase_PHASE_AWAITING_DEPLOYMENT:
			return Restored{Text: "restored PVC " + r.GetNamespace() + "/" + r.GetClaim()}, nil
		case message != reported:
			reported = message
			_, _ = fmt.Fprintln(progress, message)
		}
		if !wait.Sleep(ctx, progressInterval) {
			return Restored{}, ctx.Err()
		}
	}
}
