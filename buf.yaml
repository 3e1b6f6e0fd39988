version: v2
modules:
  - path: proto
    # This package imports Kubernetes' protos, and has no Go code. make grpc-examples compiles it.
    excludes: [proto/muster/custom]
lint:
  use: [STANDARD]
breaking:
  use: [FILE]
