---
# Not generated. internal/datastore/nodeshard has the Go types.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: nodeshards.causeway-net.github.io
spec:
  group: causeway-net.github.io
  names:
    kind: NodeShard
    listKind: NodeShardList
    plural: nodeshards
    singular: nodeshard
  scope: Cluster
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: Shards, type: integer, jsonPath: .index.shards}
        - {name: Nodes, type: integer, jsonPath: .index.nodes}
        - {name: Renewed, type: date, jsonPath: .index.renewTime}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: |-
            NodeShard is a copy of the parts of Nodes that Causeway's agents read. Only Causeway's controller writes it.
            Deleting it is safe, and it needs no backup.
          type: object
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata:
              type: object
              properties:
                name:
                  type: string
                  pattern: ^(index|replicas|shard-([0-9]|[1-9][0-9]|[1-4][0-9][0-9]|50[0-9]|51[01]))$
            nodes:
              description: Names, labels, addresses and annotations of nodes, as a JSON array, compressed with gzip, in base64.
              type: string
              maxLength: 699052
            replicas:
              description: The controller replicas that serve the pods to the agents. Only the object "replicas" has them.
              type: array
              maxItems: 64
              items:
                type: object
                required: [address, key, renewTime]
                properties:
                  address:
                    description: An IP address and a TCP port.
                    type: string
                    maxLength: 64
                  key:
                    description: The replica's Ed25519 public key, in base64.
                    type: string
                    maxLength: 44
                  renewTime:
                    description: The time at which the replica wrote this entry.
                    type: string
                    format: date-time
            index:
              description: Commits the shards. Only the object "index" has it.
              type: object
              required: [format, shards, nodes, digest, nodesVersion, renewTime, renewSeconds]
              properties:
                format:
                  description: The version of the shards' content. Agents ignore a format that they do not know.
                  type: integer
                shards:
                  description: The number of shards.
                  type: integer
                  minimum: 1
                  maximum: 512
                nodes:
                  description: The number of nodes.
                  type: integer
                  minimum: 0
                digest:
                  description: A hash of all shards. Agents ignore shards that do not match it.
                  type: string
                  maxLength: 64
                nodesVersion:
                  description: A resourceVersion of Nodes. The shards contain every change up to it.
                  type: string
                  maxLength: 64
                renewTime:
                  description: The time of this write.
                  type: string
                  format: date-time
                renewSeconds:
                  description: The longest time between two writes.
                  type: integer
                  minimum: 1
                  maximum: 60
                empty:
                  description: Resources that have no objects. Agents do not watch some of them.
                  type: array
                  maxItems: 32
                  items: {type: string, maxLength: 63}
