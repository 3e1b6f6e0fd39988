# Known differences between Kubernetes and Muster. The first entry that matches applies, and an
# entry that never applies fails the test.
#
#   difference  rejected or accepted (only by Muster), status (another code or reason), value, warning,
#               header, error (a key of a Status), review (what a webhook receives)
#   field       a regular expression for the whole path, as the test prints it
#   request     optional: a regular expression for a part of the request's label
#   reason      why the two differ
#   version     where the source of Kubernetes 1.37 agrees with Muster, or
#   documented  a phrase from the description of the deviation in docs/reference/kubernetes-compatibility.md

# Kubernetes 1.37 differs from the version that the test runs.
- difference: value
  field: metadata.generation
  request: ^HorizontalPodAutoscaler/
  reason: Autoscalers have a generation.
  version: The feature gate HPAGeneration is on.
- difference: value
  field: status|protobuf.object
  request: ^CSINode/
  reason: CSINodes have a status.
  version: CSINode in k8s.io/api/storage/v1
- difference: value
  field: (spec.|metadata.managedFields.*f:)preventPodSchedulingIfMissing
  request: ^CSIDriver/
  reason: The field is new, and has a default.
  version: The feature gate VolumeLimitScaling is on.
- difference: warning
  field: Warning
  request: ^Pod/.*/nodeAffinity/preferred.*aaaaaaaa
  reason: The maximum length of a label value is given in bytes instead of characters.
  version: IsLabelValue in k8s.io/apimachinery
- difference: value
  field: columnDefinitions|rows.cells
  request: ^ServiceAccount/.* TABLE
  reason: The column Secrets was removed.
  version: pkg/printers/internalversion, since pull request 117160
- difference: value
  field: status.nominatedNodeName
  request: '^scheduling:'
  reason: Binding a pod clears its nomination.
  version: The feature gate ClearingNominatedNodeNameAfterBinding is on.
- difference: value
  field: metadata.managedFields.*f:spec.f:resources.f:requests
  request: ^Pod/.* /spec/resources
  reason: Pod-level requests get their defaults after the fields are tracked.
  version: The feature gate PodLevelResourcesFixDefaulting is on.
- difference: value
  field: spec.resources.requests.memory
  request: ^Pod/.* /spec/resources
  reason: Pod-level requests get defaults even if the pod has no pod-level limits.
  version: The feature gate PodLevelResourcesFixDefaulting is on.
- difference: value
  field: status.qosClass
  request: ^Pod/.* /spec/resources = \{\}
  reason: Empty pod-level resources do not decide the QoS class.
  version: The feature gate PodLevelResourcesFixKubeletQOSClass is on.
- difference: value
  field: status.conditions(.Unused)?
  request: ': persistentvolumeclaims/'
  reason: PVCs have the condition Unused.
  version: The feature gate PersistentVolumeClaimUnusedSinceTime is on.
- difference: value
  field: spec.devices|metadata.managedFields.*f:spec.f:devices
  request: ^ResourceSlice/
  reason: An empty list of devices is omitted.
  version: ResourceSliceSpec in k8s.io/api/resource/v1
- difference: accepted
  field: spec.devices.consumesCounters.counterSet
  request: ^ResourceSlice/
  reason: Counter sets are in other slices than the devices that consume them.
  version: validateResourceSliceSpec in pkg/apis/resource/validation
- difference: rejected
  field: spec
  request: ^ResourceSlice/.* /spec/sharedCounters
  reason: Counter sets are in other slices than the devices that consume them.
  version: validateResourceSliceSpec in pkg/apis/resource/validation

# Dynamic resource allocation.
- difference: rejected
  field: spec.devices.constraints.matchAttribute
  request: ^ResourceClaim/.*"/a/../b"
  reason: Kubernetes does not validate a name with several slashes.
  documented: name with more than one slash is rejected
- difference: rejected
  field: spec.devices.constraints.distinctAttribute
  request: ^ResourceClaim/
  reason: Kubernetes validates only the first attribute.
  documented: Both attributes of a constraint are validated
- difference: accepted
  field: status.extendedResourceClaimStatus.*
  request: ^Pod/.* /status/extendedResourceClaimStatus = \{\}
  reason: The scheduler clears the field this way after it has deleted the claim.
  documented: A status update with an empty `extendedResourceClaimStatus` clears that field

# Features that Muster lacks.
- difference: rejected
  field: spec.securityContext.sysctls.name
  request: ^Pod/
  reason: A sysctl that is not namespaced would affect other pods.
  documented: Unsupported pod fields
- difference: rejected
  field: spec.ports.protocol
  request: ^Service/.*SCTP
  reason: Nodes forward only TCP and UDP.
  documented: Unsupported Service fields
- difference: warning
  field: Warning
  request: ^Pod/minimal create /spec/volumes/0/(fc|flexVolume|iscsi) =
  reason: No node can mount the volume, and Muster warns about that.
  documented: You get a warning for such a volume in a pod
- difference: warning
  field: Warning
  request: '^volumes: DELETE .*/(persistentvolumeclaims/late|pods/user)'
  reason: Replacing the pods of a deleted PVC loses its data, and Muster warns about that.
  documented: The API server warns a client that deletes a PVC or PersistentVolume in use

# Input that Kubernetes accepts, and then ignores or cannot act on.
- difference: rejected
  field: spec|spec.dataSource.*
  request: ^PersistentVolumeClaim/.* /spec/dataSource
  reason: Dropping the source would create an empty volume.
  documented: The source is dropped, and the volume is empty.
- difference: value
  field: spec.dataSource(Ref)?
  request: ^PersistentVolumeClaim/.* /spec/dataSource
  reason: Dropping the source would create an empty volume.
  documented: A valid `dataSource` of any kind is kept
- difference: rejected
  field: spec.containers.ports.hostIP
  reason: The pod could not start.
  documented: A `hostIP` of a host port that is not an IP address
- difference: rejected
  field: spec.topologySpreadConstraints.topologyKey
  reason: No node can have the label.
  documented: A `topologyKey` of a spread constraint that is not a label key
- difference: rejected
  field: spec.volumes.emptyDir.medium
  reason: The pod could not start.
  documented: An `emptyDir.medium` other than
- difference: rejected
  field: spec.template.spec.volumes.name
  request: ^StatefulSet/.* /spec/volumeClaimTemplates =
  reason: One of the templates would be ignored.
  documented: Two `volumeClaimTemplates` with one name
- difference: rejected
  field: ports.port
  request: ^EndpointSlice/
  reason: No connection can use the port.
  documented: An EndpointSlice port outside 1 to 65535
- difference: rejected
  field: metadata.name
  request: ^LimitRange/
  reason: Kubernetes generates a name only for this kind.
  documented: A LimitRange without a name
- difference: rejected
  field: spec.(configSource|externalID|strategy|preferredHolder)
  request: ^(Node|Lease)/
  reason: The fields would have no effect.
  documented: They have no effect by default.
- difference: rejected
  field: spec.ports.nodePort
  request: ^Service/.*/nodePort =
  reason: A dry run should fail if the request would.
  documented: A `nodePort` outside the range, in a dry run

# Both reject the request.
- difference: status
  field: code
  request: ^Job/.* /spec/completions =
  reason: Kubernetes panics.
  documented: Kubernetes responds with 500 or closes the connection
- difference: status
  field: code
  request: ^CustomResourceDefinition/.* /spec/versions/0/schema
  reason: Kubernetes panics on selectable fields without a structural schema.
  documented: Kubernetes responds with 500 or closes the connection
- difference: status
  field: code
  request: 'runtimeClassName = ""|^Service/.* update /spec/ports =|/binding .*target: {}|gracePeriodSeconds: x'
  reason: Kubernetes reports invalid input as an internal error.
  documented: Kubernetes responds with 500 or closes the connection
- difference: status
  field: code
  request: '^Service/public POST|MERGE .* {kind: Pod}'
  reason: Muster checks in another order.
  documented: Kubernetes responds with 422

# Responses.
- difference: value
  field: status.(acceptedNames|conditions|storedVersions).*
  request: ^CustomResourceDefinition/
  reason: The API server computes the status on each write, where Kubernetes has controllers.
  documented: The API server computes the status of a CustomResourceDefinition
- difference: accepted
  field: status.acceptedNames.*
  request: ^CustomResourceDefinition/
  reason: The invalid names are replaced before validation.
  documented: The API server computes the status of a CustomResourceDefinition
- difference: value
  field: metadata.(deletionGracePeriodSeconds|generation|finalizers)
  request: ^(Namespace|CustomResourceDefinition)/.* DELETE
  reason: Kubernetes has separate deletion code for these kinds.
  documented: Namespaces, CustomResourceDefinitions and Events are deleted like other kinds
- difference: value
  field: .* # Kubernetes responds with a Status, and Muster with the Event.
  request: ^Event/.* DELETE .*propagationPolicy=
  reason: Kubernetes ignores the propagation policy for Events.
  documented: Namespaces, CustomResourceDefinitions and Events are deleted like other kinds
- difference: accepted
  field: .spec.volumeClaimTemplates
  request: ^StatefulSet/.* APPLY
  reason: The templates differ only by their defaults.
  documented: does not count the defaults of `volumeClaimTemplates` as a conflict
- difference: value
  field: metadata.resourceVersion
  request: create /metadata/resourceVersion =
  reason: A dry run stores no version.
  documented: A dry run of a create does not echo
- difference: value
  field: metadata.managedFields.*
  request: /(resize|ephemeralcontainers)\?
  reason: Muster tracks what is stored, and Kubernetes what was sent.
  documented: '`managedFields` ignore changes that the server discards'
- difference: value
  field: metadata.managedFields
  request: ^ServiceAccount/.* update /secrets
  reason: The list item has no key.
  documented: Kubernetes clears them
- difference: value
  field: metadata.managedFields
  request: /token|/subjectaccessreviews
  reason: These kinds are not stored.
  documented: TokenRequests and reviews have no
- difference: value
  field: metadata.annotations
  request: ^(DaemonSet|HorizontalPodAutoscaler)/.* METADATA
  reason: Kubernetes adds these annotations when it converts the whole object.
  documented: '`PartialObjectMetadata` has the same annotations'
- difference: accepted
  field: code
  request: replicasets\?fieldSelector=status.replicas
  reason: The documentation of Kubernetes lists this selector.
  documented: ReplicaSets support the field selector `status.replicas`
- difference: value
  field: columnDefinitions.(description|format)
  request: TABLE
  reason: Most descriptions are the API comments of 1.37, and some are Muster's own.
  documented: Table columns can have other descriptions
- difference: value
  field: columnDefinitions|rows.cells
  request: ^CSIStorageCapacity/.* TABLE
  reason: Kubernetes uses its default table.
  documented: CSIStorageCapacities show their class and capacity

# Paths, headers and documents.
- difference: status
  field: code
  request: '^paths: GET (/unknown|/apis/unknown|/apis/example.com/v1/unknown|/\$C|//|/apis//)'
  reason: Kubernetes responds with plain text where no API server has the path.
  documented: An unknown path always gets a Status
- difference: status
  field: code
  request: '^paths: (GET.*(//a\?|//status|//log|//caches/a)|(POST|DELETE) .*namespaces//)'
  reason: Both reject the request, at different stages.
  documented: Other empty path segments
- difference: error
  field: details.(group|kind)
  request: '^paths: GET .*//a\?'
  reason: Both reject the request, at different stages.
  documented: Other empty path segments
- difference: rejected
  field: code
  request: '^paths: HEAD \$CACHES'
  reason: Kubernetes serves HEAD only for custom resources.
  documented: '`HEAD` is not allowed for custom resources'
- difference: error
  field: details.(group|kind)
  request: '^paths: OPTIONS \$CACHES'
  reason: Kubernetes names the resource only if it is a custom resource.
  documented: an unsupported method does not name the resource
- difference: accepted
  field: code
  request: '^paths: GET /openid/v1/jwks'
  reason: A key set is JSON.
  documented: '`/openid/v1/jwks` ignores `Accept`'
- difference: header
  field: X-Kubernetes-Pf-.*
  request: '^paths: GET /(healthz|livez|readyz)'
  reason: Health checks must work under overload.
  documented: Health checks bypass API Priority and Fairness
- difference: header
  field: Accept-Ranges|Last-Modified|Vary|Content-Type
  request: '^paths: GET /openapi/'
  reason: The documents are kept compressed. Kubernetes sends their index as text/plain.
  documented: OpenAPI documents are cached by `ETag` alone
- difference: value
  field: components.securitySchemes
  request: '^paths: GET /openapi/'
  reason: Kubernetes has them only for built-in groups, and only with token authentication.
  documented: declare no security schemes
- difference: value
  field: apiVersion
  request: '^paths: GET /api(/v1)?/?$'
  reason: Kubernetes omits the key for clients older than 1.1.
  documented: '`/api` and `/api/v1` have an `apiVersion`'
- difference: value
  field: items
  request: '^paths: METADATA-LIST .*=absent'
  reason: A program can iterate over an empty list, but not over null.
  documented: has `[]` as its `items`

# Admission.
- difference: review
  field: mutating.object.metadata.(uid|creationTimestamp|resourceVersion)
  request: '^reviews: PUT'
  reason: Muster completes an update before it authorizes the change.
  documented: even if an update omits them
- difference: review
  field: '[a-z]+.(name|options.preconditions)'
  request: '^reviews: DELETE .*fieldSelector'
  reason: A collection is deleted object by object.
  documented: the name and a UID precondition
- difference: review
  field: validating.(namespace|object.status.phase)
  request: '^reviews: POST .*/(namespaces|persistentvolumeclaims)\?'
  reason: Validating admission sees what is stored.
  documented: the phase of a new PVC
- difference: review
  field: '[a-z]+.(object|oldObject).(metadata.managedFields|status.replicas)'
  request: '^reviews: .*/(binding|token|scale)'
  reason: These objects are not stored.
  documented: A Binding or Scale has no `managedFields`

# Controllers.
- difference: value
  field: metadata.annotations(.node.alpha.kubernetes.io/ttl)?|spec.taints|metadata.managedFields.*f:annotations.*
  request: ^Node/
  reason: Muster has no TTL controller, and taints a silent node sooner.
  documented: '`node.alpha.kubernetes.io/ttl`'
- difference: value
  field: metadata.annotations
  request: '^endpoints: .*: endpoint(s|slices)/'
  reason: Only the metrics of kube-proxy use the annotation.
  documented: '`endpoints.kubernetes.io/last-change-trigger-time`'
- difference: value
  field: metadata.name
  request: endpointslices/manual
  reason: Muster derives the name instead of generating a random one.
  documented: Mirrored EndpointSlices have a hash
- difference: value
  field: status.conditions.PodScheduled.message
  request: '^scheduling:'
  reason: Muster omits what the plugins for preemption and resource claims report.
  documented: The message of an unschedulable pod
- difference: value
  field: status.conditions.ReplicaFailure.message
  request: '^replicas: .*: replicasets/denied'
  reason: Controllers generate the name of a pod before they create it.
  documented: A `ReplicaFailure` condition always names the rejected pod
- difference: value
  field: events.(StatefulSet.SuccessfulUpdate|Pod.FailedScheduling)
  request: '^statefulset: .*: events$'
  reason: The result is the same. Whether the scheduler sees a pod before its PVC is bound depends on timing.
  documented: Controllers can reach the same state in different steps
- difference: value
  field: events.(Pod.SchedulingGated|PersistentVolumeClaim.WaitForPodScheduled)|metadata.generation|status.observedGeneration
  request: '^(scheduling|volumes): .*: events$|^deployment: .*: replicasets/'
  reason: The result is the same. The number of writes to a ReplicaSet depends on timing.
  documented: Controllers can reach the same state in different steps
