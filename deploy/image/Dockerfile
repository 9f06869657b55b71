# The image of Causeway: agent, controller, and the CNI plugins to install on the host.
#   docker build -f deploy/image/Dockerfile -t ghcr.io/causeway-net/causeway:v0.7.0 .
# `make image` makes the same without Docker and without a registry: both run the scripts
# next to this file, programs and rootfs.
ARG VERSION=v0.7.0
ARG GO_IMAGE=docker.io/library/golang:1.27-bookworm
ARG DEBIAN_IMAGE=docker.io/library/debian:bookworm-slim

FROM ${GO_IMAGE} AS programs
ARG VERSION
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN VERSION=${VERSION} deploy/image/programs /out

FROM ${DEBIAN_IMAGE} AS rootfs
COPY deploy/image/rootfs /rootfs
RUN apt-get update && /rootfs /out

FROM scratch
ARG VERSION
LABEL org.opencontainers.image.title="Causeway" \
      org.opencontainers.image.description="A Kubernetes network: routed pods, BGP to the fabric" \
      org.opencontainers.image.source="https://github.com/causeway-net/causeway" \
      org.opencontainers.image.version="${VERSION}"
COPY --from=rootfs /out/ /
COPY --from=programs /out/ /
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# The agent needs root and the capabilities of its manifest; the controller runs as 65532.
USER 0:0
ENTRYPOINT ["/usr/local/bin/causeway"]
CMD ["agent"]
