# The .deb and the .rpm. deploy/scripts/package prepares the sources and runs nfpm in their directory.
name: causeway
version: ${PACKAGE_VERSION}
version_schema: none
arch: ${PACKAGE_ARCH}
platform: linux
section: net
priority: optional
maintainer: Causeway maintainers <https://github.com/causeway-net/causeway>
homepage: https://github.com/causeway-net/causeway
description: |-
  routed addresses for containers, with BGP to the fabric
  Assigns addresses to the containers of this host, advertises them to the
  network's routers by BGP, and enforces Calico network policies. It is configured
  by Calico API manifests in /etc/causeway/manifests.

  On Kubernetes install the DaemonSet instead.
depends: [iptables, nftables]
recommends: [containernetworking-plugins]

contents:
  - {src: bin/causeway, dst: /usr/bin/causeway}
  - {src: bin/causeway-bfd, dst: /usr/bin/causeway-bfd}
  - {src: bin/causewayctl, dst: /usr/bin/causewayctl}
  - {src: causewayctl, dst: /usr/bin/kubectl-causeway, type: symlink}
  # postinst links gobgp to the wrapper, because other packages own /usr/bin/gobgp.
  - {src: bin/causeway-gobgp, dst: /usr/bin/causeway-gobgp}
  - {src: bin/gobgp, dst: /usr/libexec/causeway/gobgp}
  - {src: bin/causeway-cni, dst: /opt/cni/bin/causeway-cni}
  # The CNI paths of the distributions' runtimes.
  - {src: /opt/cni/bin/causeway-cni, dst: /usr/lib/cni/causeway-cni, type: symlink, packager: deb}
  - {src: /opt/cni/bin/causeway-cni, dst: /usr/libexec/cni/causeway-cni, type: symlink, packager: rpm}
  - {src: debian/*.service, dst: /usr/lib/systemd/system/}
  - {src: debian/agent.env, dst: /etc/causeway/agent.env, type: config|noreplace}
  - {src: debian/10-causeway.conflist, dst: /etc/cni/net.d/10-causeway.conflist, type: config|noreplace}
  - {dst: /etc/causeway/manifests, type: dir, file_info: {mode: 0o700}} # may contain Secrets
  - {src: doc, dst: /usr/share/doc/causeway, type: tree}
  - {src: man/*, dst: /usr/share/man/man8/}
  - {src: bash/*, dst: /usr/share/bash-completion/completions/}
  - {src: zsh/*, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: zsh/*, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {src: fish/*, dst: /usr/share/fish/vendor_completions.d/}
  # rpm removes only the directories that a package lists.
  - {dst: /etc/causeway, type: dir}
  - {dst: /usr/libexec/causeway, type: dir}

# The scripts accept the arguments of dpkg and of rpm.
scripts:
  postinstall: debian/postinst
  preremove: debian/prerm
  postremove: debian/postrm
overrides:
  deb:
    scripts:
      preinstall: debian/preinst # rpm keeps existing configuration files by itself
rpm:
  buildhost: localhost
