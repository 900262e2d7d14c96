# SPDX-License-Identifier: Apache-2.0
# Builds the image from source. It has the servers and tools, and no shell:
#   docker build -t orbitmq:0.3.0 .
ARG BASE_IMAGE=docker.io/library/debian:12

FROM ${BASE_IMAGE} AS build
WORKDIR /src
# A layer of its own, so that a change to the sources does not install the packages again.
COPY cmake/deps.sh cmake/progress.sh cmake/toolchain.sh cmake/
COPY test/harness/downloads.py test/harness/waiting.py test/harness/
RUN ["bash", "-c", ". cmake/deps.sh && orbitmq_install_packages image"]
COPY . .
ENV CCACHE_DISABLE=1
RUN bash -c '. cmake/deps.sh && cmake --preset release -DORBITMQ_COLD_OPTIMIZATION= && \
    cmake --build build/release --target server tools && \
    distribution/release/pack.py --image-only build/release build/dist && mv build/dist/image-* /image && \
    rm -rf build'

# The same as distribution/container/Dockerfile, which a Dockerfile cannot include.
FROM scratch
LABEL org.opencontainers.image.title="OrbitMQ"
COPY --from=build /image/rootfs/ /
COPY --from=build --chown=10001:10001 /image/state/ /var/lib/
# A new volume gets the owner of its mount point, and compose.secured.yaml writes to one at /etc/orbitmq.
COPY --from=build --chown=10001:10001 /image/state/ /etc/

# Every kind of server has its metrics and probes on the same port, so that one health check fits all.
# ORBITMQ_IN_CONTAINER makes 0.0.0.0 the default of bindAddress, because published ports miss loopback.
ENV PATH=/usr/bin \
    ORBITMQ_IN_CONTAINER=1 \
    ORBITMQ_SET_METRICS_EXPORTER_TYPE=PROM \
    ORBITMQ_SET_METRICS_PROM_EXPORTER_PORT=5557
# The id is numeric so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
# By default, the servers keep their data under the working directory.
WORKDIR /var/lib/orbitmq
VOLUME /var/lib/orbitmq
EXPOSE 5557 8081 9876 9878 10911 10912
HEALTHCHECK --interval=10s --start-period=5m CMD ["mqadmin", "health", "--ready", "127.0.0.1:5557"]
# Runs a standalone broker with any flags that follow the image's name, or the program that is named there.
ENTRYPOINT ["orbitmq-entrypoint"]
