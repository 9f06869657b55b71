{{- if ne (toString (.Values.flowControl | default dict).enabled) "false" }}
# API priority and fairness. By default the agents share one queue with the controller, and in kube-system one priority
# level with kube-controller-manager and the scheduler. After a restart of the API server all agents list at once, so
# their lists and watches get a level of their own. Their other requests keep the default.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    borrowingLimitPercent: 100
    limitResponse:
      type: Queue
      queuing: {queues: 1, handSize: 1, queueLengthLimit: 6000} # all agents are one user, with one request each
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-watches
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 850 # before kube-system-service-accounts (900)
  priorityLevelConfiguration: {name: causeway-agent-watches}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: {{ .Release.Namespace }}}
      resourceRules:
        - {verbs: [list, watch], apiGroups: ["*"], resources: ["*"], clusterScope: true, namespaces: ["*"]}
---
# A CNI ADD can wait for a list of blocks or for its pod, so such lists bypass that queue.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: causeway-agent-attach
  labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}
spec:
  matchingPrecedence: 849
  priorityLevelConfiguration: {name: workload-high}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: causeway-agent, namespace: {{ .Release.Namespace }}}
      resourceRules:
        # The API server returns null for missing namespaces, which Argo CD counts as a difference.
        - {verbs: [list], apiGroups: [projectcalico.org, crd.projectcalico.org], resources: [ipamblocks], clusterScope: true, namespaces: ["*"]}
        - {verbs: [list], apiGroups: [""], resources: [pods], namespaces: ["*"]} # the watches list all namespaces at once
        - {verbs: [list, watch], apiGroups: [kubevirt.io], resources: ["*"], namespaces: ["*"]} # a live migration waits for these
{{- end }}
