package dump

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

// connection is a cluster in which a server has responded.
type connection struct {
	access  kubeconfig.Access
	client  *sdk.Client
	members []*clusterv1.Member
}

func (c connection) hasLeader() bool {
	return slices.ContainsFunc(c.members, (*clusterv1.Member).GetLeader)
}

// statuses collects what the commands of the same names show, with notes for the summary.
var statuses = []struct {
	name        string
	needsLeader bool
	fetch       func(connection, context.Context) (value any, notes []string, err error)
}{
	{"backup", false, connection.backup},
	{"encryption", false, connection.encryption},
	{"rotate", true, connection.rotation},
	{"upgrade", true, connection.upgrade},
}

var errNoLeader = errors.New("unavailable while the cluster has no leader")

func (d *Dump) statuses(ctx context.Context, c connection) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var group sync.WaitGroup
	for _, s := range statuses {
		name := "cluster/" + s.name + ".json"
		if s.needsLeader && !c.hasLeader() {
			d.missing(name, errNoLeader)
			continue
		}
		group.Go(func() {
			value, notes, err := s.fetch(c, ctx)
			if err == nil {
				value, err = redactJSON(value)
			}
			if err != nil {
				d.missing(name, err)
				return
			}
			d.addJSON(name, value)
			for _, note := range notes {
				d.addProblem(maintenance, "%s: %s", s.name, redact(note))
			}
		})
	}
	group.Wait()
}

func (c connection) backup(ctx context.Context) (_ any, notes []string, _ error) {
	got, err := backupv1.NewBackupServiceClient(c.client.Conn()).GetStatus(ctx, &backupv1.GetStatusRequest{})
	if got.GetInactive() != "" {
		notes = append(notes, got.GetInactive())
	}
	for _, place := range got.GetPlaces() {
		if place.GetProblem() != "" {
			notes = append(notes, place.GetName()+": "+place.GetProblem())
		}
	}
	return got, notes, err
}

func (c connection) encryption(ctx context.Context) (_ any, notes []string, _ error) {
	got, err := encryptionv1.NewEncryptionServiceClient(c.client.Conn()).ListDisks(ctx, &encryptionv1.ListDisksRequest{})
	for _, disk := range got.GetDisks() {
		if disk.GetState() != encryptionv1.State_STATE_ENCRYPTED {
			notes = append(notes, because("server "+disk.GetServer()+": "+nameOf(disk.GetState(), "STATE_"), disk.GetTrouble()))
		}
	}
	return got, notes, err
}

func (c connection) rotation(ctx context.Context) (_ any, notes []string, _ error) {
	got, err := rotationv1.NewRotationServiceClient(c.client.Conn()).Status(ctx, &rotationv1.StatusRequest{})
	if got.GetPhase() != rotationv1.Phase_PHASE_UNSPECIFIED {
		notes = append(notes, fmt.Sprintf("the %s key is being rotated, in phase %s", nameOf(got.GetKey(), "KEY_"), nameOf(got.GetPhase(), "PHASE_")))
	}
	for _, behind := range got.GetBehind() {
		if !behind.GetSkipped() {
			notes = append(notes, because("waiting for "+behind.GetName(), behind.GetProblem()))
		}
	}
	return got, notes, err
}

func (c connection) upgrade(ctx context.Context) (_ any, notes []string, _ error) {
	b, err := upgradestatus.Read(ctx, c.client)
	if err != nil {
		return nil, nil, err
	}
	// Omit the signature, which would let anyone replay the order.
	var ordered order.Order
	if b.Order != "" {
		if ordered, err = order.Open(b.Order, c.access); err != nil {
			notes = append(notes, err.Error())
		}
	}
	if phase := b.Progress.Phase; phase == upgradestatus.Running || phase == upgradestatus.Stopped {
		notes = append(notes, because(string(phase), b.Progress.Reason))
	}
	all, err := b.Survey(ctx, c.client, c.members)
	for _, m := range all {
		if m.Report.State == upgradestatus.Failed {
			notes = append(notes, because(m.Name+" failed with "+m.Report.Target, m.Report.Detail))
		}
	}
	return map[string]any{"version": ordered.Version, "rollback": ordered.Back, "progress": b.Progress, "machines": all}, notes, err
}

func because(what, why string) string { return strings.TrimSuffix(what+": "+why, ": ") }

// nameOf formats an enum value as the commands do.
func nameOf(value fmt.Stringer, prefix string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(value.String(), prefix)), "_", "-")
}

// redactJSON redacts every string in a value, because a field added later may contain a message.
func redactJSON(value any) (any, error) {
	marshal := json.Marshal
	if message, ok := value.(proto.Message); ok {
		marshal = func(any) ([]byte, error) { return protojson.Marshal(message) }
	}
	content, err := marshal(value)
	if err != nil {
		return nil, err
	}
	var tree any
	in := json.NewDecoder(bytes.NewReader(content))
	in.UseNumber()
	err = in.Decode(&tree)
	return redactTree(tree), err
}

func redactTree(tree any) any {
	switch tree := tree.(type) {
	case map[string]any:
		for key, inner := range tree {
			tree[key] = redactTree(inner)
		}
	case []any:
		for i, inner := range tree {
			tree[i] = redactTree(inner)
		}
	case string:
		return redact(tree)
	}
	return tree
}
