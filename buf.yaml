version: v2
modules:
  - path: proto
    # This package imports Kubernetes' protos, and has no Go code. make grpc-examples compiles it.
    excludes: [proto/muster/custom]
lint:
  use: [STANDARD]
# integration/cmd/compatibility has stricter rules for the services and messages that the manual shows.
breaking:
  use: [WIRE]
