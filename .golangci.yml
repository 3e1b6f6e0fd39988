version: "2"
linters:
  default: none
  enable: [govet, staticcheck, errcheck, ineffassign, unused, misspell, errorlint, copyloopvar, unconvert]
  settings:
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -QF1001, -QF1003, -QF1008, -S1005]
  exclusions:
    # Closing what was only read, or what failed already, tells nothing new.
    presets: [std-error-handling]
    rules:
      # Clusters of today still serve what Kubernetes' API deprecates.
      - {linters: [staticcheck], text: 'SA1019: .*k8s\.io/api'}
      # Kubernetes' own error texts, which begin as they begin.
      - {linters: [staticcheck], path: services/apiserver/, text: ST1005}
      # A test that waits for an end does not care how it ended.
      - {linters: [errcheck], path: _test\.go, text: Error return value is not checked}
issues:
  max-same-issues: 0
  max-issues-per-linter: 0
formatters:
  enable: [gofmt]
