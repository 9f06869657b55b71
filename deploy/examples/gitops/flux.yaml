apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: causeway
  namespace: flux-system
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}
spec:
  url: https://git.example.com/fleet.git
  ref: {branch: main}
  interval: 1m
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: causeway
  namespace: flux-system
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}
spec:
  releaseName: causeway # these three fields select the existing release
  targetNamespace: kube-system
  storageNamespace: kube-system
  interval: 5m
  chart:
    spec:
      sourceRef: {kind: GitRepository, name: causeway}
      chart: causeway/chart
      valuesFiles: [causeway/chart/values.yaml, causeway/values.yaml]
      reconcileStrategy: Revision
  driftDetection: {mode: enabled}
  install: {crds: CreateReplace, disableWait: true, serverSideApply: false}
  upgrade:
    crds: CreateReplace
    disableWait: true # one failed node would fail every upgrade
    serverSideApply: disabled # values of the first installation would stay after their removal
    cleanupOnFail: true
    remediation: {retries: 2}
  rollback: {disableWait: true, serverSideApply: disabled}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: causeway-policies, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: causeway}
  path: causeway/policies
  interval: 5m
  retryInterval: 20s # until the chart has installed new CRDs
  prune: true
  deletionPolicy: Orphan # the policies outlive this object
