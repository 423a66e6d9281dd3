# An image with nothing but balsa, which runs as an ordinary user. In the directory of the source code:
#   docker build -f docs/deploy/Dockerfile -t balsa .
FROM golang:1.27 AS build
WORKDIR /balsa
COPY go.mod go.sum ./
COPY cmd/internal/swiss/go.mod cmd/internal/swiss/
RUN go mod download
COPY . .
RUN bash .ci/licenses /image/licenses
# balsa export and list keep a long list in /tmp, and restore and import a long input from a pipe.
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /image/balsa ./cmd/balsa && mkdir /image/data /image/tmp

FROM scratch
COPY --from=build --chown=65532:65532 /image /
USER 65532:65532
WORKDIR /data
VOLUME /data
ENV BALSA_DATA_DIR=/data BALSA_RESTORE_DATA_DIR=/data BALSA_RECOVER_DATA_DIR=/data
ENTRYPOINT ["/balsa"]
CMD ["serve"]
