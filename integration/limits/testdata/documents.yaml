# The kind of the custom resource in samples.yaml.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: documents.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: documents, kind: Document}
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns: [{name: Title, type: string, jsonPath: .spec.title}]
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              title: {type: string}
              content: {type: object, x-kubernetes-preserve-unknown-fields: true}
              tags: {type: array, x-kubernetes-list-type: set, items: {type: string}}
              chapters:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items: {type: object, required: [name], properties: {name: {type: string}}}
              pages:
                type: array
                items: {type: object, properties: {margins: {type: array, items: {type: integer}, default: [1, 2, 3, 4, 5, 6, 7, 8]}}}
