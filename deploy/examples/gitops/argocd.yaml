apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: causeway, namespace: argocd}
spec:
  project: default
  source:
    repoURL: https://git.example.com/fleet.git
    targetRevision: main
    path: causeway/chart
    helm: {valueFiles: [../values.yaml]}
  destination: {name: in-cluster, namespace: kube-system}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    retry: {limit: -1, refresh: true}
    syncOptions: [PruneLast=true]
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: causeway-policies, namespace: argocd}
spec:
  project: default
  source:
    repoURL: https://git.example.com/fleet.git
    targetRevision: main
    path: causeway/policies
    directory: {recurse: true}
  destination: {name: in-cluster}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    retry: {limit: -1, refresh: true} # until the chart has installed new CRDs
    syncOptions: [PruneLast=true] # a renamed policy is never missing
