# Machines on one switch, for a terminal that has network and process namespaces of its own.
# `ssh NAME COMMAND` runs a command on one of them as the user nobody, and `power_off NAME` ends all
# its processes. Source it with the machines' names. The folder `programs` is on their PATH.
declare -A holders
site=$PWD
chmod -R a+rX "$site"
ip link add lan type bridge
ip link set lan up
for machine in "$@"; do
  read -r "holders[$machine]" < <(unshare --net sh -c 'echo $$; exec sleep infinity')
  ip link add "to-$machine" type veth peer name lan netns "${holders[$machine]}"
  ip link set "to-$machine" master lan up
  nsenter --target "${holders[$machine]}" --net sh -ec \
    "ip addr add 10.80.0.${#holders[@]}/24 dev lan; ip link set lo up; ip link set lan up"
  install -d -o nobody "$site/$machine"
done

ssh() {
  nsenter --target "${holders[$1]}" --net setpriv --reuid nobody --regid 65534 --clear-groups \
    env -i -C "$site/$1" HOME="$site/$1" PATH="$site/programs:$site/bin:/usr/bin:/bin" \
    BELLWETHER_INDEX_EMBEDDER=none bash -c "${*:2}"
}

power_off() {
  local process pids=()
  for process in /proc/[0-9]*; do
    if [ "$process/ns/net" -ef "/proc/${holders[$1]}/ns/net" ]; then pids+=("${process#/proc/}"); fi
  done
  kill -9 "${pids[@]}"
}
