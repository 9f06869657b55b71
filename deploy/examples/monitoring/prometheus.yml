rule_files: [alerts.yaml]
scrape_configs:
  - job_name: causeway
    honor_labels: true
    kubernetes_sd_configs:
      - role: pod
        selectors: [{role: pod, label: app.kubernetes.io/name=causeway}]
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_container_name]
        regex: agent|controller
        action: keep
      - source_labels: [__meta_kubernetes_pod_container_name, __meta_kubernetes_pod_host_ip]
        regex: agent;(.*)
        replacement: $1:9091
        target_label: __address__
      - source_labels: [__meta_kubernetes_pod_container_name, __meta_kubernetes_pod_host_ip]
        regex: controller;(.*)
        replacement: $1:9094
        target_label: __address__
      - source_labels: [__meta_kubernetes_pod_node_name]
        target_label: instance
