package apiserver

import (
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/undo"
)

// registerUndo registers the service that plans undos from the journal.
func (s *Server) registerUndo() {
	undov1.RegisterUndoServiceServer(s.grpc, undo.New(s.journal, s.objects))
}
