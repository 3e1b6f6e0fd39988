package sim_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler"
)

// closedMethods may be called by neither nodes nor users.
const closedMethods = `
agent.AgentService: Ping Reach Usage InspectService InspectPorts Logs Exec Dial
api.ObjectService: ClearNamespace
backup.BackupService: GetStatus RequestBackup Configure TestDestination SetHostPathPolicy GetKey ConfirmKey Save
cluster.ClusterService: CreateToken CreateUserToken AddServer PromoteServer RemoveServer TransferLeadership RaiseFeatureLevel
cluster.ClusterService: SaveSnapshot InspectService WatchLiveness
cluster.ReplicaService: Forward AddMember RemoveMember HandOver RaiseLevel Status
controller.ControllerService: ListControllers
credential.CredentialService: ListTokens RevokeTokens RevokeNode RenewCertificate
encryption.DiskService: GetDisk
encryption.EncryptionService: ListDisks RotateKeys
history.JournalService: Fetch Erase
lease.LeaseService: Heartbeat
lease.PeerService: Record
logs.NodeLogService: Scan
podscrape.PodScrapeService: Read
rotation.RotationService: Begin Skip Finish Status
series.SeriesService: Select Labels
summary.SummaryService: Summarize
support.RelayService: Relay
support.SupportService: Report
transfer.NodeTransferService: Unpack Pack Exchange
trash.NodeCaptureService: CaptureVolumes ConfirmInstant
trash.NodeTrashService: Entries Erase
volume.NodeBackupService: Transfer HasData EvaluateHostPath
volume.ReplicaService: Status Seal Fence Activate Retire
volume.RestoreService: RestoreNamespace PreviewRestore RestoreHostPath
volume.SnapshotService: CreateSnapshots ListSnapshots DeleteSnapshot Synchronize`

// untargetedMethods concern only the caller or the cluster as a whole: a request cannot name another's object.
const untargetedMethods = `
agent.AgentService: ReachMajority Health
api.ObjectService: Kinds
cluster.ClusterService: Join Renew ListMembers
rotation.RotationService: Sync Exchange
session.SessionService: CreateLoginCode GetLoginOptions GetInvitation AcceptInvitation Login Logout
session.UserService: GetAccount RenewPassword
view.ControlPlaneService: GetControlPlane`

// probe is a request for something of the victim's.
type probe struct {
	// request is a message, or JSON.
	request any
	// filters is true if the method may succeed, but must omit the victim's data.
	filters bool
	// granted, if set, evaluates a response that reports a refusal in a field.
	granted func(response []byte) bool
}

// probes returns the probes of each method that nodes or users may call. The owner's writes are harmless.
func (c tenants) probes(t *testing.T) map[string][]probe {
	pv := c.volumes["victim"]
	pod := &apiv1.ObjectKey{Type: sdk.TypeNameOf[*corev1.Pod](), Namespace: "victim", Name: "x"}
	secret := &apiv1.ObjectKey{Type: sdk.TypeNameOf[*corev1.Secret](), Namespace: "victim", Name: "x"}
	claim := &apiv1.ObjectKey{Type: sdk.TypeNameOf[*corev1.PersistentVolumeClaim](), Namespace: "victim", Name: "x"}
	volume := &apiv1.ObjectKey{Type: sdk.TypeNameOf[*corev1.PersistentVolume](), Name: pv.Name}
	encoded := func(key *apiv1.ObjectKey, obj interface{ Marshal() ([]byte, error) }) *anypb.Any {
		return &anypb.Any{TypeUrl: "type.googleapis.com/" + key.GetType(), Value: must(obj.Marshal())}
	}
	meta := metav1.ObjectMeta{Namespace: "victim", Name: "x"}
	patch := func(key *apiv1.ObjectKey, subresource string) *apiv1.PatchRequest {
		return &apiv1.PatchRequest{Key: key, Subresource: subresource, Type: apiv1.PatchType_PATCH_TYPE_MERGE,
			Patch: []byte(`{"metadata":{"annotations":{"muster.io/size-limit":"none"}}}`)}
	}
	local := "spec.nodeAffinity.hostname=node1"
	ref := []*volumev1.ReplicaVolume{{Name: pv.Name, Uid: string(pv.UID), Term: localvolume.PlacementOf(pv).Term}}
	each := func(requests ...any) (out []probe) {
		for _, r := range requests {
			out = append(out, probe{request: r})
		}
		return out
	}
	const named, anywhere = `{"namespace": "victim"}`, `{}`
	scoped := append(each(named), probe{request: anywhere, filters: true})
	return map[string][]probe{
		"api.ObjectService/Get": each(&apiv1.GetRequest{Key: pod}, &apiv1.GetRequest{Key: secret}, &apiv1.GetRequest{Key: claim},
			&apiv1.GetRequest{Key: volume}),
		"api.ObjectService/List": each(&apiv1.ListRequest{Type: secret.GetType(), Namespace: "victim"},
			&apiv1.ListRequest{Type: pod.GetType(), FieldSelector: "spec.nodeName=node1"}, &apiv1.ListRequest{Type: volume.GetType(), FieldSelector: local}),
		"api.ObjectService/Watch": each(&apiv1.WatchRequest{Type: secret.GetType(), Namespace: "victim"},
			&apiv1.WatchRequest{Type: volume.GetType(), FieldSelector: local}),
		"api.ObjectService/Create": each(&apiv1.CreateRequest{Object: encoded(secret, &corev1.Secret{ObjectMeta: meta}), DryRun: true}),
		"api.ObjectService/Update": each(&apiv1.UpdateRequest{Object: encoded(volume, pv), DryRun: true}),
		"api.ObjectService/UpdateStatus": each(&apiv1.UpdateStatusRequest{Object: encoded(pod, &corev1.Pod{ObjectMeta: meta}), DryRun: true},
			&apiv1.UpdateStatusRequest{Object: encoded(claim, &corev1.PersistentVolumeClaim{ObjectMeta: meta}), DryRun: true}),
		"api.ObjectService/Patch":            each(patch(volume, ""), patch(pod, "status")),
		"api.ObjectService/Delete":           each(&apiv1.DeleteRequest{Key: pod, DryRun: true}, &apiv1.DeleteRequest{Key: volume, DryRun: true}),
		"api.ObjectService/DeleteCollection": each(&apiv1.DeleteCollectionRequest{Type: pod.GetType(), Namespace: "victim", DryRun: true}),
		"api.ObjectService/Transact": each(&apiv1.TransactRequest{DryRun: true,
			Operations: []*apiv1.Operation{{Request: &apiv1.Operation_Patch{Patch: patch(volume, "")}}}}),
		"api.ObjectService/Exchange": {{
			request: &apiv1.ExchangeRequest{Calls: []*apiv1.Call{{Id: 1, Request: &apiv1.Call_Get{Get: &apiv1.GetRequest{Key: secret}}}}},
			granted: func(response []byte) bool { return !bytes.Contains(response, []byte("forbidden")) },
		}},

		"alerts.AlertService/List":           scoped,
		"alerts.AlertService/History":        each(named),
		"alerts.AlertService/AddReceiver":    each(`{"name": "y", "url": "no URL"}`),
		"alerts.AlertService/RemoveReceiver": each(`{"name": "y"}`),
		"alerts.AlertService/TestReceiver":   each(`{"name": "y"}`),
		"alerts.AlertService/AddSilence":     each(`{"namespace": "victim", "duration": "1s"}`, `{"duration": "1s"}`),
		"alerts.AlertService/RemoveSilence":  each(&alertsv1.RemoveSilenceRequest{Id: c.silenceVictim(t)}),

		"backup.BackupService/ListHostPaths": each(`{"node": "node1"}`, named, anywhere),

		"edit.EditService/Apply": each(`{"dryRun": true, "fieldManager": "test", "namespace": "victim",
			"objects": ["{\"apiVersion\": \"v1\", \"kind\": \"Secret\", \"metadata\": {\"name\": \"x\"}}"]}`),
		"edit.EditService/Undo":                      each(`{"change": {"namespace": "victim", "object": {"resource": "secrets", "name": "x"}}, "confirm": "no"}`),
		"undo.UndoService/ListDeletions":             each(`{"namespace": "victim"}`),
		"undo.UndoService/Plan":                      each(`{"namespace": "victim", "object": {"resource": "secrets", "name": "x"}}`),
		"history.HistoryService/ListChanges":         scoped,
		"history.HistoryService/ListEvents":          scoped,
		"history.HistoryService/Forget":              each(`{"namespace": "victim", "resource": "configmaps", "name": "gone"}`),
		"logs.LogService/Search":                     each(`{"query": {"namespace": "victim"}}`),
		"scheduler.SchedulerService/Explain":         each(`{"namespace": "victim", "name": "x"}`),
		"recovery.CaptureService/Capture":            each(`{"namespace": "victim", "application": "compose/x", "revision": 1}`),
		"recovery.CaptureService/GetCaptureProgress": each(`{"namespace": "victim", "application": "compose/x"}`),
		"recovery.RecoveryService/ListPoints":        each(`{"namespace": "victim", "claim": "x"}`),
		"recovery.RecoveryService/Restore":           each(`{"namespace": "victim", "claim": "x"}`),
		"recovery.RecoveryService/ListMoments":       each(`{"target": {"namespace": "victim", "kind": "pvc", "name": "x"}}`),
		"recovery.RecoveryService/RestoreMoment":     each(`{"target": {"namespace": "victim", "kind": "pvc", "name": "x"}, "moment": "x"}`),
		"recovery.RecoveryService/GetProgress":       each(`{"namespace": "victim", "claim": "x"}`),
		"transfer.TransferService/Import":            each(`{"start": {"namespace": "victim", "claim": "x"}}`),
		"transfer.TransferService/Export":            each(`{"namespace": "victim", "claim": "x"}`),
		"trash.TrashService/List":                    each(`{"namespace": "victim"}`),
		"trash.TrashService/Restore":                 each(`{"namespace": "victim", "claim": "x", "node": "node1", "id": "x"}`),
		"trash.TrashService/Purge":                   each(`{"namespace": "victim", "node": "node1", "id": "x"}`),
		"view.ControlPlaneService/ExplainPod":        each(`{"namespace": "victim", "name": "x"}`),
		"view.ViewService/WatchProblems":             {{request: named, filters: true}, {request: anywhere, filters: true}},
		"view.ViewService/WatchTable":                {{request: `{"resource": "pods", "namespace": "victim"}`}, {request: `{"resource": "pods"}`, filters: true}},
		"view.ViewService/WatchNodes":                each(named),
		"view.ViewService/Search":                    {{request: `{"text": "x"}`, filters: true}},
		"view.ViewService/ListNamespaces":            {{request: anywhere, filters: true}},

		"session.UserService/ListUsers":    each(anywhere),
		"session.UserService/InviteUser":   each(`{"name": "victim"}`),
		"session.UserService/ReinviteUser": each(`{"name": "victim"}`),
		"session.UserService/SetRoles":     each(`{"name": "victim"}`),
		"session.UserService/RemoveUser":   each(`{"name": "victim"}`),

		"view.ViewService/WatchProject": each(`{"kind": "compose", "namespace": "victim", "name": "x"}`, `{"kind": "helm", "namespace": "victim", "name": "x"}`),

		"project.ProjectService/DeployCompose": each(`{"namespace": "victim", "input": {"file": "x"}, "dryRun": true}`),
		"project.ProjectService/AddGitSource":  each(`{"name": "victim", "settings": {"url": "x"}, "dryRun": true}`),
		"project.ProjectService/Act":           each(`{"kind": "KIND_COMPOSE", "namespace": "victim", "name": "x", "action": "ACTION_DELETE"}`),
		"project.ProjectService/RestoreTarget": each(`{"target": {"kind": "pvc", "namespace": "victim", "name": "x"}}`),
		"project.ProjectService/TakeSnapshot":  each(`{"namespace": "victim", "claim": "x", "set": "x"}`),
		"project.ProjectService/GetInput":      each(`{"kind": "KIND_COMPOSE", "namespace": "victim", "name": "x"}`),

		"volume.ReplicaService/Replicate": each(&volumev1.ReplicateRequest{Volumes: ref}),
		"volume.ReplicaService/Confirm":   each(&volumev1.ConfirmRequest{Volumes: ref}),
		"volume.ReplicaService/Renew": {{request: &volumev1.RenewRequest{Volumes: ref}, granted: func(response []byte) bool {
			var r volumev1.RenewResponse
			return proto.Unmarshal(response, &r) == nil && slices.Contains(r.GetGranted(), true)
		}}},
	}
}

// silenceVictim creates two silences in the victim's namespace, and returns the ID of one of them.
func (c tenants) silenceVictim(t *testing.T) string {
	request := &alertsv1.AddSilenceRequest{Namespace: "victim", Duration: durationpb.New(time.Hour)}
	service := alertsv1.NewAlertServiceClient(c.Client.Conn())
	must(service.AddSilence(t.Context(), request))
	return must(service.AddSilence(t.Context(), request)).GetSilence().GetId()
}

// Every gRPC method must be classified above. Each probe is last sent by the owner, which proves that a refusal is
// due to the caller.
func TestNoMethodReachesAnothersObjects(t *testing.T) {
	withTenants(t, func(t *testing.T, c tenants) {
		probes, closed, untargeted := c.probes(t), methodSet(closedMethods), methodSet(untargetedMethods)
		for name, method := range allMethods(t) {
			roles := must(access.RolesOf(method))
			open := slices.ContainsFunc(roles, func(r accessv1.Role) bool {
				return r == accessv1.Role_ROLE_NODE || r == accessv1.Role_ROLE_USER || r == accessv1.Role_ROLE_ANONYMOUS
			})
			switch {
			case closed[name] && !open:
				c.checkUntargeted(t, method, true)
			case untargeted[name] && open:
				c.checkUntargeted(t, method, false)
			case probes[name] != nil && open:
				for _, p := range probes[name] {
					c.checkProbe(t, method, p)
				}
			default:
				t.Errorf("%s has the roles %v: classify it as closed or untargeted, or add a probe", name, roles)
			}
			delete(closed, name)
			delete(untargeted, name)
			delete(probes, name)
		}
		if len(closed)+len(untargeted)+len(probes) > 0 {
			t.Errorf("these methods do not exist: %v %v %v", closed, untargeted, probes)
		}
	})
}

// checkUntargeted sends an empty request. A method that the simulation does not serve has only its roles checked.
func (c tenants) checkUntargeted(t *testing.T, method protoreflect.MethodDescriptor, closed bool) {
	for who, id := range c.intruders {
		response, err := c.call(t, id, method, "{}")
		code := status.Code(err)
		if (closed && code != codes.PermissionDenied && code != codes.Unimplemented) || bytes.Contains(response, []byte("victim")) {
			t.Errorf("%s as %s: %q, %v", method.FullName(), who, response, err)
		}
	}
}

func (c tenants) checkProbe(t *testing.T, method protoreflect.MethodDescriptor, p probe) {
	reached := func(id pki.Identity) (bool, error) {
		response, err := c.call(t, id, method, p.request)
		switch {
		case status.Code(err) == codes.PermissionDenied:
			return false, err
		case p.filters:
			return bytes.Contains(response, []byte("victim")), err
		case p.granted != nil:
			return p.granted(response), err
		}
		return true, err
	}
	for who, id := range c.intruders {
		if ok, err := reached(id); ok {
			t.Errorf("%s as %s is not refused (%v): %v", method.FullName(), who, err, p.request)
		}
	}
	owner := pki.AdminIdentity()
	if method.Parent().FullName() == "muster.volume.v1.ReplicaService" {
		owner = pki.NodeIdentity("node1")
	}
	if ok, err := reached(owner); !ok || status.Code(err) == codes.Unimplemented {
		t.Errorf("%s %v fails for the owner too: %v", method.FullName(), p.request, err)
	}
}

// call sends one request to the server or, if that lacks the method, to the standby's agent. It returns the responses
// of the first two seconds.
func (c tenants) call(t *testing.T, id pki.Identity, method protoreflect.MethodDescriptor, request any) (responses []byte, err error) {
	message, ok := request.(proto.Message)
	if !ok {
		message = dynamicpb.NewMessage(method.Input())
		if err := protojson.Unmarshal([]byte(request.(string)), message); err != nil {
			t.Fatalf("%s: %v", method.FullName(), err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if method.FullName() == "muster.scheduler.v1.SchedulerService.Explain" {
		return nil, c.explain(ctx, id, message)
	}
	for _, address := range []string{c.Servers[0].Host + ":6442", c.Nodes[1].Host + ":10250"} {
		if responses, err = exchange(ctx, c.connection(id, address), method, message); status.Code(err) != codes.Unimplemented {
			break
		}
	}
	return responses, err
}

func exchange(ctx context.Context, conn *grpc.ClientConn, method protoreflect.MethodDescriptor, request proto.Message) (all []byte, err error) {
	name := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, name)
	if err != nil {
		return nil, err
	}
	_, _ = stream.SendMsg(request), stream.CloseSend() // RecvMsg returns the error.
	for {
		response := dynamicpb.NewMessage(method.Output())
		if err := stream.RecvMsg(response); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return all, err
		}
		all = append(all, must(proto.Marshal(response))...)
	}
}

// explain calls a scheduler directly, because the simulation's schedulers have no port.
func (c tenants) explain(ctx context.Context, id pki.Identity, message proto.Message) error {
	user, request := access.User{Name: id.User, Groups: id.Groups}, &schedulerv1.ExplainRequest{}
	method := schedulerv1.File_muster_scheduler_v1_scheduler_proto.Services().Get(0).Methods().ByName("Explain")
	if !slices.Contains(must(access.RolesOf(method)), user.Role()) {
		return status.Error(codes.PermissionDenied, "the guard rejects the role")
	}
	proto.Merge(request, message)
	_, err := must(scheduler.New(scheduler.Config{Client: c.Client, Identity: "test"})).Explain(access.WithUser(ctx, user), request)
	return err
}

// allMethods returns the methods of all files in proto/, by names such as api.ObjectService/Get.
func allMethods(t *testing.T) map[string]protoreflect.MethodDescriptor {
	methods, tree := map[string]protoreflect.MethodDescriptor{}, os.DirFS("testdata/proto")
	for _, path := range must(fs.Glob(tree, "muster/*/*/*.proto")) {
		if !bytes.Contains(must(fs.ReadFile(tree, path)), []byte("\nservice ")) {
			continue
		}
		file, err := protoregistry.GlobalFiles.FindFileByPath(path)
		if err != nil {
			t.Fatalf("import the Go package of %s: %v", path, err)
		}
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				methods[strings.Split(path, "/")[1]+"."+string(service.Name())+"/"+string(method.Name())] = method
			}
		}
	}
	return methods
}

func methodSet(table string) map[string]bool {
	set := map[string]bool{}
	for line := range strings.Lines(table) {
		service, methods, _ := strings.Cut(line, ":")
		for method := range strings.FieldsSeq(methods) {
			set[service+"/"+method] = true
		}
	}
	return set
}
