package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
)

// revertTimeout bounds the return to the present Secrets after a failure.
const revertTimeout = 30 * time.Second

// Run performs the restore, and returns when the PVCs have their data and the revision works.
func (p *Plan) Run(ctx context.Context) error {
	if p.deleted != nil {
		if err := p.cfg.Client.Commit(ctx, p.deleted.request, p.deleted.plan, false); err != nil {
			return err
		}
		return p.awaitDeleted(ctx)
	}
	if err := p.runData(ctx); err != nil {
		return err
	}
	if p.objects != nil {
		awaitsPod, err := p.cfg.FromBackup(ctx, p.cfg.Progress, p.objects, false)
		p.AwaitsPod = p.AwaitsPod || awaitsPod
		return err
	}
	if p.rollback == nil {
		return nil
	}
	_, _ = fmt.Fprintf(p.cfg.Progress, "Deploying revision %d.\n", p.rollback.To)
	if err := p.rollback.Run(ctx, p.cfg.Executors); err != nil {
		return fmt.Errorf("the data is restored, but revision %d does not work yet: %w\nRepeat the restore. To return to the former state instead, run: %s",
			p.rollback.To, err, p.Reversal())
	}
	return nil
}

// Reversal returns the command that reverses the restore, or "".
func (p *Plan) Reversal() string {
	if p.Replaced == "" {
		return ""
	}
	return "muster restore " + Argument(p.Target) + " --at " + p.Replaced
}

// runData changes the Secrets first, because the pods read them when they start with the restored data.
func (p *Plan) runData(ctx context.Context) (err error) {
	var change uint64
	if p.secrets != nil {
		if change, err = p.cfg.Client.CommitChange(ctx, p.secrets.request, p.secrets.plan); err != nil {
			return err
		}
	}
	if p.data == nil {
		return nil
	}
	p.data.Change = change
	started, err := p.restoreData(ctx)
	hasFailed := err != nil && status.Code(err) != codes.Unavailable && ctx.Err() == nil
	if err == nil {
		p.Replaced = started.GetReplaced()
		err = p.await(ctx, started.GetClaims())
		hasFailed = errors.As(err, new(volumeclient.RestoreFailure))
	}
	if hasFailed && change != 0 {
		return errors.Join(err, p.revertSecrets(ctx, change))
	}
	return err
}

func (p *Plan) revertSecrets(ctx context.Context, change uint64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), revertTimeout)
	defer cancel()
	request := &undov1.PlanRequest{Namespace: p.Target.GetNamespace(), Id: change, SecretsOnly: true}
	plan, err := p.cfg.Client.Plan(ctx, request)
	if err == nil {
		err = p.cfg.Client.Commit(ctx, request, plan, false)
	}
	if err != nil {
		return fmt.Errorf("the Secrets still have their restored values: %w", err)
	}
	return nil
}

func (p *Plan) restoreData(ctx context.Context) (*recoveryv1.RestoreMomentResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := recoveryv1.NewRecoveryServiceClient(p.cfg.Client.SDK.Conn()).RestoreMoment(ctx, p.data)
	return response, explain("restore "+title(p.Target), err)
}

// awaitDeleted waits for the PVCs that the undo has created. It fails if the undo has omitted a PVC.
func (p *Plan) awaitDeleted(ctx context.Context) error {
	var claims []string
	for _, point := range p.moment.GetPoints() {
		claims = append(claims, point.GetClaim())
	}
	return p.await(ctx, claims)
}

func (p *Plan) await(ctx context.Context, claims []string) error {
	for _, claim := range claims {
		request := &recoveryv1.GetProgressRequest{Namespace: p.Target.GetNamespace(), Claim: claim}
		result, err := volumeclient.AwaitRestore(ctx, p.cfg.Client.SDK, request, "", p.cfg.Progress)
		if err != nil {
			return err
		}
		p.AwaitsPod = p.AwaitsPod || result.AwaitsPod
		if result.AwaitsPod {
			_, _ = fmt.Fprintln(p.cfg.Progress, result.Text)
		}
	}
	return nil
}
