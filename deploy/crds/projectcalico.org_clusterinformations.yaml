---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: clusterinformations.projectcalico.org
spec:
  group: projectcalico.org
  names:
    categories:
      - causeway
    kind: ClusterInformation
    listKind: ClusterInformationList
    plural: clusterinformations
    shortNames:
      - clusterinfo
      - clusterinfos
    singular: clusterinformation
  scope: Cluster
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.calicoVersion
          name: Version
          type: string
        - jsonPath: .spec.datastoreReady
          name: Ready
          type: boolean
        - jsonPath: .spec.clusterType
          name: Types
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v3
      schema:
        openAPIV3Schema:
          description: ClusterInformation describes the cluster; its name is "default".
          properties:
            apiVersion:
              description: |-
                APIVersion defines the versioned schema of this representation of an object.
                Servers should convert recognized schemas to the latest internal value, and
                may reject unrecognized values.
                More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
              type: string
            kind:
              description: |-
                Kind is a string value representing the REST resource this object represents.
                Servers may infer this from the endpoint the client submits requests to.
                Cannot be updated.
                In CamelCase.
                More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
              type: string
            metadata:
              type: object
            spec:
              description: ClusterInformationSpec holds the identity and version of the cluster.
              properties:
                calicoVersion:
                  description: CalicoVersion is the version of Calico that runs.
                  type: string
                clusterGUID:
                  description: ClusterGUID identifies the cluster.
                  type: string
                clusterType:
                  description: ClusterType is a list of words, separated by commas.
                  type: string
                datastoreReady:
                  description: DatastoreReady is false while Calico's components must not use the datastore, as during an upgrade.
                  type: boolean
                variant:
                  description: Variant of Calico.
                  type: string
              type: object
          type: object
          x-kubernetes-validations:
            - message: metadata.name of the ClusterInformation must be default
              rule: self.metadata.name == 'default'
      served: true
      storage: true
      subresources: {}
