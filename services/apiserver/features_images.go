package apiserver

import "github.com/musterhq/muster/internal/model/diskpolicy"

// imagesFloor returns the function for imageregistry.Config.Floor. Images give way to the same node as backups to a directory.
func (s *Server) imagesFloor() func(capacity int64) int64 {
	reserved := s.config.Backups.Storage.Reserved
	if reserved == nil {
		return nil
	}
	return func(capacity int64) int64 { return diskpolicy.RegistryFloor(capacity, reserved(s.config.DataDir)) }
}
