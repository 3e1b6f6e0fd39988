package apiserver

import (
	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/edit"
	"github.com/musterhq/muster/services/apiserver/internal/features/undo"
)

// registerEdit registers EditService.
func (s *Server) registerEdit() {
	editv1.RegisterEditServiceServer(s.grpc, edit.New(s.objects, s.rpc, undo.New(s.journal, s.objects)))
}
