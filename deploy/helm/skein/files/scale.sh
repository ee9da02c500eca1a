#!/bin/sh
# Runs before the StatefulSets change. Tells the nodes the new size, drains the pods that will be deleted, and removes
# them from the cluster. It keeps no state, so it can be stopped and run again.
#
# SERVICE: the headless one. SETS: NAME=PODS of each StatefulSet. PRIMARIES, REPLICAS: the new size. PLANNER: scale.awk.
# GRACE_SECONDS: how long drained pods go on redirecting clients.
set -euf
tls=/etc/skein/tls
trap 'exit 1' TERM INT

fail() {
  echo "$*" >&2
  exit 1
}
client=$(command -v valkey-cli || command -v redis-cli) ||
  fail "this image has neither valkey-cli nor redis-cli: set reload.image"

# ask POD COMMAND...: the reply, or the error.
ask() {
  host=$1.$SERVICE
  shift
  if [ -f "$tls/tls.crt" ]; then set -- --tls --cacert "$tls/ca.crt" --cert "$tls/tls.crt" --key "$tls/tls.key" "$@"; fi
  timeout 10 "$client" -h "$host" "$@" </dev/null 2>&1 | tr -d '\r'
}

# The pods beyond the new size that DNS knows, members or not. An error of DNS does not count as "no such pod".
extra_pods() {
  for set in $SETS; do
    for ordinal in $(seq "${set#*=}" 6000); do
      answer=$(ask "${set%=*}-$ordinal" PING)
      case $answer in *"not known"* | *"does not resolve"* | *"No address"*) break ;; esac
      echo "${set%=*}-$ordinal"
      [ "$answer" = PONG ] || break
    done
  done
}

# The next steps, as the first pod sees them that stays and knows the whole cluster; nothing if there is none.
plan() {
  for set in $SETS; do
    for ordinal in $(seq 0 $((${set#*=} - 1))); do
      pod=${set%=*}-$ordinal
      ask "$pod" CLUSTER INFO | grep -qx cluster_slots_assigned:16384 || continue
      status=$(ask "$pod" CLUSTER DRAIN STATUS)
      case $status in state:* | *"unknown subcommand"*) ;; *) continue ;; esac
      { echo "$status" && ask "$pod" CLUSTER NODES; } | awk "$PLANNER"
      return
    done
  done
}

# column KIND NUMBER, of the steps.
column() { echo "$steps" | awk -v kind="$1" -v number="$2" '$1 == kind { print $number }'; }

# Takes the steps, and prints what has yet to happen.
advance() {
  # In every round: a pod that restarts reads the old size.
  for pod in $(column stays 2) $(column goes 2); do
    ask "$pod" CONFIG SET cluster-primaries "$PRIMARIES" cluster-replicas "$REPLICAS" >/dev/null
  done
  echo "$steps" | while read -r kind pod rest; do
    # shellcheck disable=SC2086
    case $kind in
      tell) echo "$pod: $rest: $(ask "$pod" $rest)" ;;
      wait) echo "$pod $rest" ;;
      goes | drains)
        status=$(ask "$pod" CLUSTER DRAIN STATUS)
        case $status in
          state:drained*) ;;
          *) echo "$pod: $(echo "$status" | grep -Ev '_(primaries|nodes):|:$' | tr '\n' ' ')" ;;
        esac
        ;;
    esac
  done
  [ -n "$(column goes 2)" ] || return 0
  for pod in $(column stays 2); do
    ask "$pod" INFO replication | grep -Eqx 'role:master|master_link_status:up' || echo "$pod is not synchronized yet"
  done
}

await_drained() {
  said=
  while true; do
    steps=$(plan)
    if [ -n "$steps" ]; then
      pending=$(advance)
    else
      # A first installation, or a cluster that this upgrade is to repair: fine, as long as no pod is deleted.
      pending=$(extra_pods | awk '{ print $1, "cannot be drained: no pod that stays knows the whole cluster" }')
    fi
    case $pending in
      "") return ;;
      *"unknown subcommand"*) fail "these nodes have no CLUSTER DRAIN: upgrade the image first, then scale down" ;;
    esac
    [ "$pending" = "$said" ] || printf '%s\n%s\n' "$(date -u +%FT%TZ)" "$pending"
    said=$pending
    sleep 2
  done
}

# insist POD COMMAND...: for a minute at most.
insist() {
  for _ in $(seq 60); do
    answer=$(ask "$@")
    case $answer in OK | "ERR Unknown node"*) return ;; esac
    sleep 1
  done
  fail "$*: $answer"
}

await_drained
if [ -n "$(column goes 2)" ]; then
  echo "drained; clients have $GRACE_SECONDS s to learn of it"
  sleep "$GRACE_SECONDS"
  await_drained
fi

# With those that an interrupted run has forgotten and not reset.
removed=$(column goes 2)
for pod in $(extra_pods); do
  if echo "$removed" | grep -qx "$pod"; then continue; fi
  case $(ask "$pod" CLUSTER DRAIN STATUS) in state:drain*) removed=$(printf '%s\n%s' "$removed" "$pod") ;; esac
done
# Without seeds they do not join again. After the reset their volumes are those of new nodes.
for pod in $removed; do insist "$pod" CONFIG SET cluster-seeds ""; done
for id in $(column gone 3) $(column goes 3); do
  for pod in $(column stays 2); do insist "$pod" CLUSTER FORGET "$id"; done
done
for pod in $removed; do
  insist "$pod" CLUSTER RESET HARD
  echo "$pod has left the cluster"
done
echo "ready for $PRIMARIES primaries with $REPLICAS replicas each"
