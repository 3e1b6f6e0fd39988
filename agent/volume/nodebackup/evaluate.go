package nodebackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/linux/safedir"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// measureTime bounds the walk of a host path.
const measureTime = 20 * time.Second

// EvaluateHostPath implements NodeBackupService.
func (s *Service) EvaluateHostPath(ctx context.Context, r *volumev1.EvaluateHostPathRequest) (*volumev1.EvaluateHostPathResponse, error) {
	_, hasData, err := volume.InspectHostPath(r.GetPath())
	if err != nil {
		return nil, statusOf(err)
	}
	response := &volumev1.EvaluateHostPathResponse{HasData: hasData}
	response.Size, err = s.cfg.Host.measure(ctx, r.GetPath())
	if err != nil {
		response.Obstacle = err.Error()
	}
	return response, nil
}

// measure returns the size of a host path, and why its backup would fail.
func (h Host) measure(ctx context.Context, path string) (int64, error) {
	resolved, err := h.resolve(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("%s does not exist", path)
	}
	if err != nil {
		return 0, err
	}
	if err := h.checkWhole(path, resolved); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	used, _ := safedir.UsageContext(ctx, resolved) // The backup reports a file that cannot be read.
	return used.Bytes, nil
}
