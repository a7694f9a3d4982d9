# docker build -f deploy/container/Dockerfile --build-arg COMMIT="$(git rev-parse HEAD)" -t postern .
#
# The program deploy/packages makes the same image without a container engine.
#
# By default a whole cluster for tests (docs/guides/containers.md). It does not authenticate callers,
# so publish its ports on loopback only:
#   docker run --rm -p 127.0.0.1:4780:4780 -p 127.0.0.1:4790:4790 postern
# On the host's own network, it must stay on loopback:
#   docker run --rm --network host postern dev
# One node, whose API is at https://localhost:4780. Its first log lines have the access key:
#   docker run -v postern:/data -p 4780:4780 postern \
#     server --id n1 --data /data --listen-api 0.0.0.0:4780 --api-names postern.internal
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Any user may write to both folders, so that the container runs with --user, too.
RUN mkdir -p /image/tmp /image/data
RUN chmod 1777 /image/tmp /image/data
RUN mkdir /image/licenses
RUN cp LICENSE /image/licenses/
RUN go run ./deploy/notices /image/licenses/THIRD_PARTY_NOTICES
# The build has no git repository, so `postern version` prints this commit.
ARG COMMIT
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w -X github.com/posternhq/postern/internal/buildinfo.stampedCommit=$COMMIT" -o /image/postern ./cmd/postern

FROM scratch
COPY --from=build /image/ /
USER 65532:65532
# The API, the proxy into VPCs and the public resolver.
EXPOSE 4780 4790 4753 4753/udp
HEALTHCHECK --interval=2s --timeout=10s --start-period=30s CMD ["/postern", "status", "--ready"]
ENTRYPOINT ["/postern"]
# A volume on /data keeps the cluster. With a read-only root, /data and /tmp need a volume
# or a tmpfs.
CMD ["dev", "--host", "0.0.0.0", "--data", "/data"]
