# SPDX-License-Identifier: Apache-2.0
# The image of a release, from the finished files that distribution/release.sh writes:
#   docker build -f distribution/container/Dockerfile -t orbitmq:0.3.0 build/dist/image-amd64
FROM scratch
LABEL org.opencontainers.image.title="OrbitMQ"
COPY rootfs/ /
COPY --chown=10001:10001 state/ /var/lib/
# A new volume gets the owner of its mount point, and compose.secured.yaml writes to one at /etc/orbitmq.
COPY --chown=10001:10001 state/ /etc/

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
