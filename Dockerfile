# Two images. `docker build .` makes the agent: the bundle, search's native runtime and Node 26.
# `docker build --target daemons .` adds kubo and ipfs-cluster. See docs/deploy.md.
ARG BUILD_IMAGE=node:26-bookworm-slim
ARG BASE_IMAGE=debian:bookworm-slim

# Bundles the program. It installs packages only if the checkout has none for this platform.
FROM ${BUILD_IMAGE} AS build
LABEL bellwether.testbed.build=yes
WORKDIR /src
COPY . .
# Slim base images have no root certificates, and kubo needs them, so Node's own are written out.
# They also lack libatomic, which Node needs, so it is copied from this image.
# The chmod makes the files readable for the agent's user even if the checkout has a strict umask.
RUN node scripts/setup.mjs --build \
  && node -p 'tls.rootCertificates.join("\n")' >ca-certificates.crt \
  && mkdir lib && cp -L "$(ldd /usr/local/bin/node | awk '/libatomic/ { print $3 }')" lib \
  && chmod -R a+rX lib dist config scripts/healthcheck.mjs

FROM ${BASE_IMAGE} AS agent
RUN groupadd --gid 10001 bellwether \
  && useradd --uid 10001 --gid 10001 --no-create-home --shell /usr/sbin/nologin bellwether \
  && install -d -o bellwether -g bellwether -m 0700 /data /keys \
  && ln -s /opt/bellwether/dist/bellwether.mjs /usr/local/bin/bellwether
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /src/lib/libatomic.so.1 /usr/lib/
COPY --from=build /src/dist /opt/bellwether/dist
COPY --from=build /src/config /opt/bellwether/config
COPY --from=build /src/scripts/healthcheck.mjs /opt/bellwether/scripts/
# Numeric, because Kubernetes' runAsNonRoot refuses a user given by name.
USER 10001:10001
WORKDIR /data
# The HTTP API listens on all addresses so that it can be published; every path then needs the
# token. The cache, which holds the embedding model, is on the volume.
ENV BELLWETHER_DATA=/data BELLWETHER_HTTP_HOST=0.0.0.0 XDG_CACHE_HOME=/data/cache
# Makes `bellwether update` say that the image is to be replaced.
ENV BELLWETHER_IMAGE=true
VOLUME /data
EXPOSE 4101 9099
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s --retries=3 CMD ["node", "/opt/bellwether/scripts/healthcheck.mjs"]
ENTRYPOINT ["bellwether"]
CMD ["agent"]

# Takes the daemons from .cache/daemons (`scripts/install-daemons --copy-to`), or compiles them.
FROM ${BUILD_IMAGE} AS build-daemons
LABEL bellwether.testbed.build=yes
WORKDIR /src
COPY daemon-builds daemon-builds
# The brackets make that folder optional.
COPY scripts/install-daemons scripts/go-programs.sh .cach[e]/daemon[s] scripts/
# Only BuildKit sets TARGETPLATFORM. The legacy builder runs this stage for the agent image too, so
# there it needs `--build-arg DAEMONS=yes`. Without that, `ipfs` only prints this advice.
ARG TARGETPLATFORM
ARG DAEMONS=${TARGETPLATFORM:+yes}
RUN if [ -n "$DAEMONS" ] || [ -x scripts/ipfs ]; then \
    PATH="$PWD/scripts:$PATH" scripts/install-daemons --copy-to /out; \
  else \
    mkdir /out && printf '#!/bin/sh\necho "%s" >&2; exit 1\n' \
      'this image has no daemons: build it with --build-arg DAEMONS=yes' >/out/ipfs \
    && chmod 755 /out/ipfs; \
  fi

FROM agent AS daemons
COPY --from=build /src/ca-certificates.crt /etc/ssl/certs/
COPY --from=build-daemons /out /usr/local/bin
# For `docker exec CONTAINER ipfs ...`.
ENV IPFS_PATH=/data/daemons/ipfs/home
# kubo's swarm, and the swarms of ipfs-cluster-service and ipfs-cluster-follow.
EXPOSE 4001 9096 9196

# The last stage is the default.
FROM agent
