# Image of one agent. The build stage bundles the program, installing packages only if the
# checkout has none. The final image holds the bundle and Node 24 from the `node` package.
ARG BUILD_IMAGE=node:24-bookworm-slim
ARG BASE_IMAGE=debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
LABEL bellwether.testbed.build=yes
WORKDIR /src
COPY . .
# Discard packages that were installed for another platform. The chmod makes the files readable
# for the agent's user even if the checkout has a strict umask.
RUN node_modules/.bin/node -e 0 2>/dev/null || rm -rf node_modules
RUN PATH="$PWD/node_modules/.bin:$PATH" node scripts/setup.mjs --build \
  && chmod -R a+rX dist config node_modules/node/bin

FROM ${BASE_IMAGE}
RUN groupadd --gid 10001 bellwether \
  && useradd --uid 10001 --gid 10001 --no-create-home --shell /usr/sbin/nologin bellwether \
  && install -d -o bellwether -g bellwether -m 0700 /data /keys
COPY --from=build /src/node_modules/node/bin/node /usr/local/bin/node
COPY --from=build /src/dist /opt/bellwether/dist
COPY --from=build /src/config /opt/bellwether/config
RUN ln -s /opt/bellwether/dist/bellwether.mjs /usr/local/bin/bellwether
# Numeric, because Kubernetes' runAsNonRoot refuses a user given by name.
USER 10001:10001
WORKDIR /data
# The HTTP API listens on all addresses so that it can be published; every path then needs the
# token. The health check and commands in the container take the port from BELLWETHER_HTTP_PORT.
ENV BELLWETHER_DATA=/data BELLWETHER_HTTP_HOST=0.0.0.0
# Makes `bellwether update` say that the image is to be replaced.
ENV BELLWETHER_IMAGE=true
VOLUME /data
EXPOSE 4101 9099
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s --retries=3 CMD ["node", "-e", "const { BELLWETHER_DATA: data, BELLWETHER_HTTP_PORT: port } = process.env; const t = require('fs').readFileSync(data + '/http.token', 'utf8').trim(); fetch('http://127.0.0.1:' + (parseInt(port) || 9099) + '/livez', { headers: { authorization: 'Bearer ' + t } }).then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["bellwether"]
CMD ["agent"]
