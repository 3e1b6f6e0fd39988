package apiserver

import (
	"google.golang.org/grpc"

	leasev1 "github.com/musterhq/muster/proto/muster/lease/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/heartbeat"
)

func (s *Server) wireHeartbeats() {
	s.heartbeats = heartbeat.New(heartbeat.Config{Name: s.config.Name, Replica: s.replica, Objects: s.objects, Logger: s.logger})
	s.replica.ServePeers(func(r grpc.ServiceRegistrar) { leasev1.RegisterPeerServiceServer(r, s.heartbeats) })
}
