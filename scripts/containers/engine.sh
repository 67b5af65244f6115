# Sourced by the checks that need Docker. Starts an engine from Debian's packages on a socket and a
# folder of its own, and ends it when the script exits. The base image comes from debootstrap, so
# nothing is pulled. Needs root on Debian. With compose_version=v2, Compose v2 and buildx come from
# conda-forge (with micromamba) instead of Debian's Compose 1.29.
node scripts/setup.mjs --build # the build image has no npm
need=()
for pair in dockerd:docker.io docker:docker.io docker-compose:docker-compose \
  debootstrap:debootstrap iptables-save:iptables; do
  command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
done
if [ ${#need[@]} -gt 0 ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"
fi

place=$(mktemp -d /var/tmp/bellwether-testbed.XXXXXX)
engine=
bridge_before=$(ip link show docker0 >/dev/null 2>&1 && echo yes || echo no)
# By name, because a table that is not in use yet would be left out, and then not be restored.
for table in filter nat; do iptables-save -t $table; done >"$place/iptables"

# Ends the engine by its pid and takes away what it left: its folder, its bridge, its rules.
end() {
  local code=$?
  trap - EXIT
  if [ -n "$engine" ]; then
    if [ "$code" -ne 0 ]; then scripts/testbed logs 2>&1 | tail -n 60 || true; fi
    scripts/testbed down >/dev/null 2>&1 || true
    kill "$engine"
    wait "$engine" || true
    iptables-restore <"$place/iptables"
    if [ "$bridge_before" = no ]; then ip link del docker0 2>/dev/null || true; fi
  fi
  # A container on the host's network leaves this mount behind.
  umount "$place/exec/netns/default" 2>/dev/null || true
  rm -rf "$place"
  exit "$code"
}
trap end EXIT

if [ "${compose_version:-}" = v2 ]; then
  micromamba create -y -q -p "$place/compose" -c conda-forge docker-compose=2 docker-buildx
  mkdir -p "$place/client/cli-plugins"
  ln -s "$place/compose/bin/"docker-{compose,buildx} "$place/client/cli-plugins/"
  export DOCKER_CONFIG="$place/client"
  docker compose version
fi

# Base image: what this machine's own Debian mirror has.
. /etc/os-release
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' \
  "Codename: $VERSION_CODENAME" 'Component: main' | head -n 1)
debootstrap --variant=minbase "$VERSION_CODENAME" "$place/base" "${mirror:-http://deb.debian.org/debian}" >"$place/debootstrap.log" ||
  { tail -n 20 "$place/debootstrap.log"; exit 1; }

export DOCKER_HOST="unix://$place/docker.sock"
dockerd --data-root "$place/data" --exec-root "$place/exec" --pidfile "$place/pid" -H "$DOCKER_HOST" \
  --storage-driver overlay2 >"$place/dockerd.log" 2>&1 &
engine=$!
for _ in $(seq 120); do
  if docker info >/dev/null 2>&1; then break; fi
  kill -0 "$engine" || { tail -n 20 "$place/dockerd.log"; exit 1; }
  sleep 0.5
done
tar -C "$place/base" -c . | docker import - bellwether-base:testbed >/dev/null
# Like Node's own image, the build image has Node and libatomic, and the base image does not.
cp "$(node -p process.execPath)" "$place/base/usr/local/bin/node"
cp -L /usr/lib/*/libatomic.so.1 "$place/base/usr/lib/"
tar -C "$place/base" -c . | docker import - bellwether-build:testbed >/dev/null
export BASE_IMAGE=bellwether-base:testbed BUILD_IMAGE=bellwether-build:testbed
