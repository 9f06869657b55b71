# With the default of 15 minutes, Calico's garbage collector would never release an address during the test.
apiVersion: crd.projectcalico.org/v1
kind: KubeControllersConfiguration
metadata: {name: default}
spec:
  healthChecks: Enabled
  logSeverityScreen: Info
  controllers: {node: {reconcilerPeriod: 5m0s, syncLabels: Enabled, leakGracePeriod: 2m0s}}
