# Sourced by the scripts that put Go programs on this machine: finds or fetches a Go that is new
# enough and builds the tools of modules whose go.sum pins every checksum. Results go to a cache
# outside the repository whose folder is named by the checksum of the modules and the Go version, so
# a second run takes a second and a changed version builds anew.
# `modules` has to name the folders of the modules, each with a slash behind it.
root=${BELLWETHER_DAEMONS:-${XDG_CACHE_HOME:-$HOME/.cache}/bellwether/daemons}
go_version=1.27.5

say() { echo "${0##*/}: $*" >&2; }
fail() { say "$*"; exit 1; }

# at_least HAVE WANT: is version HAVE at least WANT?
at_least() { [ "$(printf '%s\n%s\n' "$1" "$2" | sort -V | head -n 1)" = "$2" ]; }

checksum() { if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi; }

go_needed=$(sed -n 's/^go //p' "${modules[@]/%/go.mod}" | sort -V | tail -n 1)
version_of_go() { GOTOOLCHAIN=local "$1" env GOVERSION 2>/dev/null | sed 's/^go//'; }

# Without a Go that is new enough: Debian's package where we are root, and from any Go of 1.19 on
# the wanted toolchain as a module, which comes from wherever this machine's modules come from.
go_command=
find_go() {
  local candidate
  for candidate in "$(command -v go || true)" "$root/go-$go_version/bin/go" \
    /usr/lib/go-*/bin/go /usr/local/go/bin/go; do
    [ -x "$candidate" ] && at_least "$(version_of_go "$candidate")" "$go_needed" || continue
    go_command=$candidate
    return 0
  done
  return 1
}

install_go() {
  local any package platform folder
  any=$(command -v go || ls -d /usr/lib/go-*/bin/go 2>/dev/null | sort -V | tail -n 1 || true)
  if [ -z "$any" ]; then
    command -v apt-get >/dev/null && [ "$(id -u)" = 0 ] ||
      fail "no Go here. Install Go $go_needed or newer (or run this as root on Debian or Ubuntu)"
    say 'no Go here: installing the newest that the package manager offers'
    apt-get update -qq >&2
    package=$(apt-cache search --names-only '^golang-[0-9.]+-go$' | cut -d' ' -f1 | sort -V | tail -n 1)
    [ -n "$package" ] || fail 'the package manager offers no golang-*-go'
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
      "$package" ca-certificates >&2
    find_go && return 0
    any=$(ls -d /usr/lib/go-*/bin/go | sort -V | tail -n 1)
  fi
  platform="$("$any" env GOOS)-$("$any" env GOARCH)"
  say "Go $(version_of_go "$any") is older than $go_needed: fetching Go $go_version as a module"
  folder=$(GOTOOLCHAIN=local GOFLAGS=-mod=mod "$any" mod download -json \
    "golang.org/toolchain@v0.0.1-go$go_version.$platform" | sed -n 's/^\t"Dir": "\(.*\)",*$/\1/p')
  [ -d "$folder" ] || fail "could not fetch Go $go_version: install Go $go_needed or newer"
  rm -rf "$root/go-$go_version.part"
  mkdir -p "$root"
  cp -R "$folder" "$root/go-$go_version.part"
  chmod -R u+w "$root/go-$go_version.part"
  find "$root/go-$go_version.part/bin" "$root/go-$go_version.part/pkg/tool" -type f \
    -exec chmod +x {} +
  mv "$root/go-$go_version.part" "$root/go-$go_version"
  find_go || fail "the fetched Go $go_version does not run"
}

folder_of_build() {
  local sum
  sum=$({ cat "${modules[@]/%/go.mod}" "${modules[@]/%/go.sum}"; version_of_go "$go_command"; } | checksum)
  echo "$root/${sum:0:16}"
}

# build FOLDER [GO-FLAG...]: compiles the tools of the module there into the cache folder $dir; a
# half-built file never shows. cgo=1 allows C code, and package=FILE compiles that file instead.
build() {
  local started=$SECONDS part
  part=$(mktemp -d "$dir/.part-XXXXXX")
  say "building $1 (1 to 4 minutes on 2 cores, the first time with downloads)"
  (cd "$1" && GOFLAGS='' GOTOOLCHAIN=local GOWORK=off CGO_ENABLED=${cgo:-0} \
    "$go_command" build -buildvcs=false -trimpath -ldflags='-s -w' -gcflags=all=-dwarf=false \
    "${@:2}" -o "$part" "${package:-tool}") >&2 ||
    { rm -rf "$part"; fail "building $1 failed"; }
  mv -f "$part"/* "$dir/"
  rmdir "$part"
  say "built $1 in $((SECONDS - started)) s"
}

# Two runs at once build once: the second waits for the first.
lock() {
  mkdir -p "$root"
  exec 9>"$root/.lock"
  if command -v flock >/dev/null; then
    flock -n 9 || { say 'another one is at work: waiting for it'; flock 9; }
  fi
}

