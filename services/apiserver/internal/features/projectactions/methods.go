package projectactions

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/volumebinding"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const deployments = "deployments.apps"

// DeployCompose implements ProjectService.
func (s *Service) DeployCompose(r *projectv1.DeployComposeRequest, stream projectv1.ProjectService_DeployComposeServer) error {
	c := call{
		method:    projectv1.ProjectService_DeployCompose_FullMethodName,
		task:      &projectv1.Task{DeployCompose: r},
		verb:      "patch",
		resource:  deployments,
		namespace: r.Namespace,
		readOnly:  r.DryRun,
		send: func(o *projectv1.TaskOutput) error {
			return stream.Send(&projectv1.DeployComposeResponse{Event: o.Event})
		},
	}
	if strings.TrimSpace(r.Input.GetFile()) == "" {
		c.invalid = errors.New("the Compose file is empty")
	}
	return s.serve(stream.Context(), c)
}

// AddGitSource implements ProjectService.
func (s *Service) AddGitSource(r *projectv1.AddGitSourceRequest, stream projectv1.ProjectService_AddGitSourceServer) error {
	c := call{
		method:    projectv1.ProjectService_AddGitSource_FullMethodName,
		task:      &projectv1.Task{AddGitSource: r},
		verb:      "get",
		resource:  "secrets",
		namespace: cmp.Or(r.Namespace, r.Name),
		readOnly:  r.DryRun,
		byRunner:  true,
		send: func(o *projectv1.TaskOutput) error {
			return stream.Send(&projectv1.AddGitSourceResponse{Event: o.Event})
		},
	}
	if r.Settings.GetClusterAdmin() {
		c.namespace = gitstatus.AdminNamespace
		c.invalid = validateNamespace(r.Namespace)
	}
	if r.Name == "" || r.Settings.GetUrl() == "" {
		c.invalid = errors.New("a source needs a name and a URL")
	}
	return s.serve(stream.Context(), c)
}

// Act implements ProjectService.
func (s *Service) Act(r *projectv1.ActRequest, stream projectv1.ProjectService_ActServer) error {
	c := call{
		method:    projectv1.ProjectService_Act_FullMethodName,
		task:      &projectv1.Task{Act: r},
		invalid:   cmp.Or(validateTarget(r), validateOptions(r)),
		resource:  deployments,
		namespace: r.Namespace,
		send: func(o *projectv1.TaskOutput) error {
			s.predictTrash(r.Namespace, o.Event.GetResult())
			return stream.Send(&projectv1.ActResponse{Event: o.Event})
		},
	}
	switch r.Action {
	case projectv1.Action_ACTION_START, projectv1.Action_ACTION_STOP, projectv1.Action_ACTION_RESTART:
		c.verb = "patch"
	case projectv1.Action_ACTION_DELETE:
		c.verb = "delete"
		c.readOnly = r.Confirm == ""
	case projectv1.Action_ACTION_SYNC, projectv1.Action_ACTION_SUSPEND, projectv1.Action_ACTION_RESUME:
		c.verb = "update"
		c.resource = "configmaps"
		c.byRunner = true
	case projectv1.Action_ACTION_ROLL_BACK:
		c.verb = "update"
		c.resource = "configmaps"
		c.readOnly = r.Confirm == ""
	default:
		c.invalid = errors.New("the action is missing or unknown")
	}
	return s.serve(stream.Context(), c)
}

// RestoreTarget implements ProjectService.
func (s *Service) RestoreTarget(r *projectv1.RestoreTargetRequest, stream projectv1.ProjectService_RestoreTargetServer) error {
	target := r.GetTarget()
	c := call{
		method:    projectv1.ProjectService_RestoreTarget_FullMethodName,
		task:      &projectv1.Task{RestoreTarget: r},
		verb:      "create",
		resource:  "persistentvolumeclaims",
		namespace: target.GetNamespace(),
		readOnly:  r.Confirm == "",
		send: func(o *projectv1.TaskOutput) error {
			return stream.Send(&projectv1.RestoreTargetResponse{Event: o.Event})
		},
	}
	switch {
	case target.GetNamespace() == "", target.GetKind() == "", target.GetName() == "":
		c.invalid = errors.New("the target needs a namespace, a kind and a name")
	case target.GetKind() == "namespace" && target.GetName() != target.GetNamespace():
		c.invalid = errors.New("the target needs a name, which for a namespace is that namespace")
	}
	return s.serve(stream.Context(), c)
}

// TakeSnapshot implements ProjectService.
func (s *Service) TakeSnapshot(ctx context.Context, r *projectv1.TakeSnapshotRequest) (*projectv1.TakeSnapshotResponse, error) {
	c := call{
		method:    projectv1.ProjectService_TakeSnapshot_FullMethodName,
		task:      &projectv1.Task{TakeSnapshot: r},
		verb:      "create",
		resource:  "volumesnapshots." + volumebinding.SnapshotGroup,
		namespace: r.Namespace,
		send:      func(*projectv1.TaskOutput) error { return nil },
	}
	if r.Namespace == "" || r.Claim == "" || r.Set == "" {
		c.invalid = errors.New("a snapshot needs a namespace, a PVC and the name of its set")
	}
	return &projectv1.TakeSnapshotResponse{}, s.serve(ctx, c)
}

// GetInput implements ProjectService.
func (s *Service) GetInput(ctx context.Context, r *projectv1.GetInputRequest) (*projectv1.GetInputResponse, error) {
	var response *projectv1.GetInputResponse
	c := call{
		method:    projectv1.ProjectService_GetInput_FullMethodName,
		task:      &projectv1.Task{GetInput: r},
		invalid:   validateProject(r.Kind, r.Namespace, r.Name),
		verb:      "get",
		resource:  "secrets",
		namespace: r.Namespace,
		readOnly:  true,
		send: func(o *projectv1.TaskOutput) error {
			response = cmp.Or(o.Input, response)
			return nil
		},
	}
	if r.Kind == projectv1.Kind_KIND_GIT {
		c.resource = "configmaps"
	}
	err := s.serve(ctx, c)
	return response, err
}

func validateProject(kind projectv1.Kind, namespace, name string) error {
	switch {
	case kind != projectv1.Kind_KIND_COMPOSE && kind != projectv1.Kind_KIND_GIT:
		return errors.New("kind must be KIND_COMPOSE or KIND_GIT")
	case namespace == "", name == "", len(validation.IsValidLabelValue(name)) > 0:
		return errors.New("the request needs the project's namespace and name")
	}
	return nil
}

func validateTarget(r *projectv1.ActRequest) error {
	rollsBack := r.Action == projectv1.Action_ACTION_ROLL_BACK
	switch {
	case r.Kind == projectv1.Kind_KIND_GIT && rollsBack:
		return errors.New("each target of a Git source has separate revisions: name its application with KIND_COMPOSE or KIND_MANIFESTS")
	case r.Kind != projectv1.Kind_KIND_MANIFESTS:
		return validateProject(r.Kind, r.Namespace, r.Name)
	case !rollsBack:
		return errors.New("KIND_MANIFESTS applies only to ACTION_ROLL_BACK")
	case r.Namespace == "", len(validation.IsDNS1123Subdomain(r.Name)) > 0:
		return errors.New("the request needs the namespace and the name of the application's inventory")
	}
	return nil
}

func validateOptions(r *projectv1.ActRequest) error {
	isGit := r.Kind == projectv1.Kind_KIND_GIT
	deletes := r.Action == projectv1.Action_ACTION_DELETE
	rollsBack := r.Action == projectv1.Action_ACTION_ROLL_BACK
	operations := []projectv1.Action{projectv1.Action_ACTION_START, projectv1.Action_ACTION_STOP, projectv1.Action_ACTION_RESTART}
	switch {
	case r.Confirm != "" && !deletes && !rollsBack:
		return errors.New("confirm applies only to ACTION_DELETE and ACTION_ROLL_BACK")
	case r.Revision != 0 && !rollsBack:
		return errors.New("revision applies only to ACTION_ROLL_BACK")
	case (r.Volumes || r.ForgetInput) && (isGit || !deletes):
		return errors.New("volumes and forget_input apply only to the deletion of a Compose project")
	case len(r.Services) > 0 && (r.Kind != projectv1.Kind_KIND_COMPOSE || !slices.Contains(operations, r.Action)):
		return errors.New("services applies only to the start, stop or restart of a Compose project")
	case r.Force && r.Action != projectv1.Action_ACTION_SYNC:
		return errors.New("force applies only to ACTION_SYNC")
	case r.Resume && (!isGit || r.Action != projectv1.Action_ACTION_START):
		return errors.New("resume applies only to the start of a Git source")
	}
	return nil
}

// predictTrash completes the preview of a deletion. A namespace's users cannot read the volumes and nodes that decide.
func (s *Service) predictTrash(namespace string, result *projectv1.Result) {
	if result.GetConfirmation() == nil {
		return
	}
	view := s.config.Store.View()
	peek := func(resource, namespace, name string) (admission.Found, bool) {
		entry, ok := view.Get(state.Key{Resource: resource, Namespace: namespace, Name: name})
		if !ok {
			return admission.Found{}, false
		}
		return admission.Found{Value: entry.AppendValue(nil)}, true
	}
	for _, volume := range result.Volumes {
		volume.Trash = volume.Deleted && admission.GoesToTrash(peek, namespace, volume.Name)
	}
}
