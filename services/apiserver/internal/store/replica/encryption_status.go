package replica

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/types/known/timestamppb"

	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The state entry that requests a key rotation from all members. Its revision identifies the request.
const (
	encryptionTable = "_encryption"
	rotationName    = "rotation"
)

const (
	// copyMark follows a data directory's name in the names of its copies.
	copyMark = ".before-"
	// RecoveryCopy is appended to a data directory's name for the copies made before a recovery.
	RecoveryCopy = copyMark + "recovery-"
)

func requestedRotation(view state.View) uint64 {
	entry, ok := view.Get(state.Key{Resource: encryptionTable, Name: rotationName})
	if !ok {
		return 0
	}
	return entry.ModRevision
}

// RotateKeys requests a key rotation from every member and returns the request's number. The request is
// stored in the state, so an offline member rotates when it returns.
func (r *Replica) RotateKeys(ctx context.Context) (uint64, error) {
	_, err := r.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{{
		Key: &storev1.Key{Resource: encryptionTable, Name: rotationName}, Action: storev1.Action_ACTION_PUT, Value: fmt.Appendf(nil, "%q", rand.Text()),
	}}})
	if err != nil {
		return 0, err
	}
	view, err := r.Read(ctx)
	if err != nil {
		return 0, err
	}
	return requestedRotation(view), nil
}

// Disk returns this member's encryption status.
func (r *Replica) Disk() *encryptionv1.Disk {
	disk := &encryptionv1.Disk{Server: r.config.ID, State: encryptionv1.State_STATE_OFF}
	if r.storage.keys == nil {
		return disk
	}
	disk.KeyFile, disk.Copies = r.storage.keys.Ring.KeyFile(), copiesOf(r.config.Dir)
	key, clear, older := r.storage.keys.Ring.Progress()
	switch {
	case key == nil:
		return disk
	case clear:
		disk.State = encryptionv1.State_STATE_ENCRYPTING
	case older || requestedRotation(r.config.Store.View()) > key.Rotation:
		disk.State = encryptionv1.State_STATE_ROTATING
	default:
		disk.State = encryptionv1.State_STATE_ENCRYPTED
	}
	disk.Key, disk.KeyTime, disk.Rotation = key.ID.String(), timestamppb.New(key.Made), key.Rotation
	if trouble := r.purge.lastError.Load(); trouble != nil && disk.GetState() != encryptionv1.State_STATE_ENCRYPTED {
		disk.Trouble = *trouble
	}
	return disk
}

// copiesOf returns the copies that recoveries and upgrades have left next to a data directory.
func copiesOf(dir string) (copies []string) {
	parent, name := filepath.Split(filepath.Clean(dir))
	beside, _ := os.ReadDir(parent) // best effort
	for _, e := range beside {
		if strings.HasPrefix(e.Name(), name+copyMark) {
			copies = append(copies, filepath.Join(parent, e.Name()))
		}
	}
	return copies
}

// Disks returns every member's encryption status. It takes half a second if a member does not respond.
func (r *Replica) Disks(ctx context.Context) []*encryptionv1.Disk {
	ctx, cancel := context.WithTimeout(ctx, r.latency.timeout(statusTimeout))
	defer cancel()
	members := r.Members()
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	disks := make([]*encryptionv1.Disk, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { disks[i] = r.diskOf(ctx, m) })
	}
	asking.Wait()
	return disks
}

func (r *Replica) diskOf(ctx context.Context, m Member) *encryptionv1.Disk {
	if m.ID == r.config.ID {
		return r.Disk()
	}
	var response *encryptionv1.GetDiskResponse
	conn, err := r.peers.conn(m.Address)
	if err == nil {
		response, err = encryptionv1.NewDiskServiceClient(conn).GetDisk(ctx, &encryptionv1.GetDiskRequest{})
	}
	if err != nil || response.GetDisk().GetServer() != m.ID {
		return &encryptionv1.Disk{Server: m.ID, State: encryptionv1.State_STATE_UNREACHABLE}
	}
	return response.GetDisk()
}

// diskService serves the encryption status to other members.
type diskService struct {
	encryptionv1.UnimplementedDiskServiceServer
	replica *Replica
}

// GetDisk returns this member's encryption status.
func (s diskService) GetDisk(context.Context, *encryptionv1.GetDiskRequest) (*encryptionv1.GetDiskResponse, error) {
	return &encryptionv1.GetDiskResponse{Disk: s.replica.Disk()}, nil
}
