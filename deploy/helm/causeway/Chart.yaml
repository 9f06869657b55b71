apiVersion: v2
name: causeway
description: A Kubernetes network with routed pod addresses and BGP to the fabric
type: application
version: 0.7.0
# The image's tag, unless image.tag names another.
appVersion: v0.7.0
kubeVersion: ">=1.31.0-0"
home: https://github.com/causeway-net/causeway
sources:
  - https://github.com/causeway-net/causeway
