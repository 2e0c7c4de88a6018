# shellcheck shell=bash
# Nodes in a LAN change to the mesh, and all their programs then stop for a moment.

declare work

# is_whole NODES: every tenth node sees all others alive, and they answer on direct paths.
is_whole() {
  local number filter="[.[] | select(.status == \"alive\" and .meshPath.kind == \"direct\" and .meshPath.answers)] | length == $1 - 1"
  for ((number = 1; number <= $1; number += 10)); do
    ctl "node$number" get nodes -o json | jq -e "$filter" || return
  done
}

# measure_stall NODES
measure_stall() {
  local since processes
  echo "A mesh of $1 nodes, seconds"
  form_cluster "$1" off
  settle
  since=$SECONDS
  # kctl waits for two minutes. The change can take longer if all nodes share few CPUs.
  ctl node1 set cluster --mesh on &> "$work/switch.log" || true
  while status_of node1 '.mesh.state == "changing"' > /dev/null; do sleep 5; done
  status_of node1 '.mesh.state == "on"' > /dev/null || fail "the change to the mesh failed: $(status_of node1 .mesh.problem)"
  await "all paths" is_whole "$1"
  echo "  the change, until all paths work: $((SECONDS - since))"
  settle

  readarray -t processes < <(measured_processes)
  kill -STOP "${processes[@]}"
  sleep 2
  kill -CONT "${processes[@]}"
  since=$SECONDS
  # The effects of the stall need some time to show.
  sleep 10
  await "all paths after the stall" is_whole "$1"
  goal "all paths work after a stall of 2 s, checked from 10 s on" $((SECONDS - since)) 'at most' 30
  echo "  CPU time afterwards, ms per second, as sum, kcored and wireguard-go: $(cpu_load 10)"
  remove_hosts
}
