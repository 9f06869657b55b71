apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web-egress, namespace: shop}
spec:
  selector: app == 'web'
  types: [Egress]
  egress:
    - action: Allow
      destination:
        services: {name: kube-dns, namespace: kube-system}
    - action: Allow
      protocol: TCP
      destination:
        domains: [example.org, "*.example.org"]
        ports: [80, 443]
