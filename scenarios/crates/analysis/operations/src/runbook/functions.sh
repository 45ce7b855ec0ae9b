# field NODE COLUMN: prints one column of a node's line in NODES.
field() { echo "$NODES" | awk -v node="$1" -v column="$2" '$1 == node { print $column }'; }

# wait_for COMMAND...: repeats a command until it succeeds, or fails after GATE_TIMEOUT seconds.
wait_for() {
  local started=$SECONDS
  until sleep 5 && "$@"; do
    echo "waiting for: $*"
    [ $((SECONDS - started)) -lt "$GATE_TIMEOUT" ] && continue
    cat >&2 << ADVICE
The gate '$*' timed out after $GATE_TIMEOUT s. Do not continue until it passes.
- If a node is down, read its log. Fix it and run 'start_node NAME', or roll back if you still can.
- If a tool cannot connect, check COMMAND_CONFIG and the addresses in setup.sh (now $BOOTSTRAP).
- If replicas are still catching up, raise GATE_TIMEOUT.
Then run 'wait_for $*', and the commands that follow it.
ADVICE
    return 1
  done
}

confirm_irreversible() {
  local answer
  echo "You cannot roll back after this step. To confirm it, type 'irreversible':"
  read -r answer && [ "$answer" = irreversible ] && return
  echo "The step was not confirmed, and has not started." >&2
  return 1
}

# kafka TOOL ARGUMENTS...: runs one of Kafka's admin tools.
kafka() {
  local tool="kafka-$1$SUFFIX"
  shift
  "$tool" --bootstrap-server "$BOOTSTRAP" --command-config "$COMMAND_CONFIG" "$@"
}

quorum() {
  if [ -z "${CONTROLLERS-}" ]; then
    kafka metadata-quorum "$@"
  else
    "kafka-metadata-quorum$SUFFIX" --bootstrap-controller "$CONTROLLERS" \
      --command-config "$COMMAND_CONFIG" "$@"
  fi
}

zk() { "zookeeper-shell$SUFFIX" "$ZOOKEEPER" "$@"; }

quorum_leader() { quorum describe --status | awk '$1 == "LeaderId:" { print $2 }'; }

active_controller() {
  if [ "$USES_KRAFT" = yes ]; then
    quorum_leader
  elif [ -n "${ZOOKEEPER-}" ]; then
    zk get /controller | sed -nE 's/.*"brokerid":([0-9]+).*/\1/p'
  fi
}

# voters_in_sync [ID]: every voter except ID has caught up within the last two seconds.
voters_in_sync() {
  [ "$USES_KRAFT" != yes ] || quorum describe --replication | awk -v skipped="${1-}" '
    $NF == "Leader" { now = $(NF - 1) }
    $NF == "Follower" && $1 != skipped { caught_up[$1] = $(NF - 1) }
    END {
      if (now == "") exit 1
      for (id in caught_up) if (now - caught_up[id] > 2000) { print "voter " id " lags"; exit 1 }
    }'
}

# in_sync [NODE]: no partition is under-replicated and no voter lags. If NODE is a broker, it must
# also respond, because a broker that shares no partition is missing from no ISR.
in_sync() {
  local partitions
  [ "$(field "${1-}" 4)" != broker ] || has_joined "$(field "$1" 2)" || return
  partitions=$(kafka topics --describe --under-replicated-partitions) &&
    ! echo "$partitions" | grep -m 3 'Partition: ' && voters_in_sync
}

# others_in_sync ID: every replica and voter except those of ID is in sync, and no partition has its
# only replica on ID.
others_in_sync() {
  local partitions
  partitions=$(kafka topics --describe) && echo "$partitions" | awk -F '\t' -v id="$1" '
    /Partition: / {
      for (i = 1; i <= NF; i++) {
        if ($i ~ /^Replicas: /) count = split(substr($i, 11), replicas, ",")
        if ($i ~ /^Isr: /) isr = "," substr($i, 6) ","
      }
      for (i = 1; i <= count; i++) {
        if (replicas[i] == id ? count == 1 : !index(isr, "," replicas[i] ",")) { print; exit 1 }
      }
    }' && voters_in_sync "$1"
}

# has_no_replicas ID: no partition has a replica on this broker.
has_no_replicas() {
  local partitions
  partitions=$(kafka topics --describe) &&
    ! echo "$partitions" | grep -m 3 -E "Replicas: ([0-9]+,)*$1([^0-9]|\$)"
}

# has_joined ID [RACK]: clients can reach a broker with this id, in this rack.
has_joined() {
  kafka broker-api-versions | grep -F -e "(id: $1 rack: ${2:+$2)}" -e "(id: $1 rack: ${2:+$2 }" |
    grep -vF -e '-> ERROR'
}

# is_reassigned FILE: the reassignment has finished. Also removes its throttle.
is_reassigned() {
  local status
  status=$(kafka reassign-partitions --verify --reassignment-json-file "$1") &&
    ! echo "$status" | grep -m 3 -E 'in progress|rather than'
}

# highest_min_isr_is VALUE: this is the highest min.insync.replicas of any running broker.
highest_min_isr_is() {
  local highest
  highest=$(kafka configs --describe --all --entity-type brokers |
    sed -nE 's/^ *min\.insync\.replicas=([0-9]+) .*/\1/p' | sort -n | tail -n 1)
  [ "$highest" = "$1" ] && return
  echo "The brokers' highest min.insync.replicas is ${highest:-unknown}, but the plan has $1." >&2
  return 1
}

# matches_plan: the cluster has no broker that is not in NODES, and its topics are those of TOPICS.
# An input without topics has made the plan inconclusive, and Kafka's own topics may not exist yet.
matches_plan() {
  local brokers partitions
  brokers=$(kafka broker-api-versions) && partitions=$(kafka topics --describe) || return
  {
    echo "$NODES" | sed 's/^/node /'
    echo "$TOPICS" | sed 's/^/plan /'
    echo "$brokers" | sed -nE 's/.*\(id: ([0-9]+) rack: .*/broker \1/p'
    echo "$partitions"
  } | awk '
    function after(label, i) { for (i = 1; i < NF; i++) if ($i == label) return $(i + 1) }
    function differs(text) { if (++count <= 5) print text }
    $1 == "node" { is_node[$3] = 1 }
    $1 == "broker" && !is_node[$2] { differs("broker " $2 " was not analysed") }
    $1 == "plan" && NF > 1 {
      min_isr[$2] = $3; factor[$2] = $4; has_placement[$2] = (NF > 4)
      if ($2 !~ /^__/) has_topics = 1
      for (i = 5; i <= NF; i++) { split($i, pair, ":"); replicas[$2, pair[1]] = pair[2] }
    }
    $1 != "Topic:" { next }
    !($2 in min_isr) {
      if (has_topics && $2 !~ /^__/ && /PartitionCount:/) differs("topic " $2 " was not analysed")
      next
    }
    /PartitionCount:/ {
      now = match($0, /min\.insync\.replicas=[0-9]+/) ? substr($0, RSTART + 20, RLENGTH - 20) : 1
      if (now != min_isr[$2]) differs($2 " has min.insync.replicas=" now ", not " min_isr[$2])
      next
    }
    {
      now = after("Replicas:")
      if (has_placement[$2] ? now != replicas[$2, $4] : split(now, ids, ",") != factor[$2])
        differs($2 "-" $4 " has other replicas than were analysed: " now)
    }
    END { exit count > 0 }' >&2 && return
  echo "The cluster does not match the plan. Run 'rehearsal snapshot', and plan again." >&2
  return 1
}

# is_healthy: the final check.
is_healthy() {
  local partitions
  partitions=$(kafka topics --describe --unavailable-partitions) &&
    ! echo "$partitions" | grep -m 3 'Partition: ' && in_sync
}

restart() { wait_for in_sync && stop_node "$1" && start_node "$1" && wait_for in_sync "$1"; }

# roll NODE...: restarts the nodes one at a time, the active controller last.
roll() {
  local active first=() last=() node
  active=$(active_controller)
  for node; do
    if [ "$(field "$node" 2)" = "$active" ]; then last+=("$node"); else first+=("$node"); fi
  done
  set -- "${first[@]}" "${last[@]}"
  while [ $# != 0 ]; do
    restart "$1" || { echo "The roll has stopped. These nodes remain: $*" >&2; return 1; }
    shift
  done
}

# start_stopped_nodes: has no gate, and tries every node even if a machine is unreachable.
start_stopped_nodes() {
  local node result=0
  for node in $(echo "$NODES" | awk '{ print $1 }'); do start_node "$node" || result=1; done
  return $result
}
