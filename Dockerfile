# The same image as `cargo xtask image` builds without Docker: only the programs and the libraries that they need.
#   docker build --build-arg MONCLUSTER_COMMIT=$(git rev-parse --short=12 HEAD) -t moncluster .
FROM rust:1-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends librocksdb-dev libclang-dev g++
WORKDIR /src
COPY . .
ARG MONCLUSTER_COMMIT
RUN cargo build --locked --profile dist -p mon-daemon -p moncluster-operator -p kubectl-moncluster
RUN mkdir -p /licenses && cp LICENSE NOTICE /licenses && cargo xtask licenses > /licenses/THIRD-PARTY-LICENSES
RUN set -eu; mkdir -p /image/usr/bin /image/usr/lib /image/etc /image/tmp /image/run /image/var/lib/ceph; \
    ln -s usr/lib /image/lib; ln -s usr/lib64 /image/lib64; mkdir /image/usr/lib64; \
    for program in mon moncluster-operator kubectl-moncluster; do \
      strip -o "/image/usr/bin/$program" "target/dist/$program"; \
      ldd "target/dist/$program" | grep -o '/[^ ]*' | sort -u | while read -r library; do \
        mkdir -p "/image/usr$(dirname "${library#/usr}")"; cp -L "$library" "/image/usr${library#/usr}"; \
      done; \
    done; \
    printf 'root:x:0:0::/:\nceph:x:167:167::/var/lib/ceph:\n' > /image/etc/passwd; \
    printf 'root:x:0:\nceph:x:167:\n' > /image/etc/group

FROM scratch
COPY --from=build /image /
COPY --from=build /licenses /usr/share/doc/moncluster
USER 167:167
ENV PATH=/usr/bin
ENTRYPOINT ["/usr/bin/mon"]
