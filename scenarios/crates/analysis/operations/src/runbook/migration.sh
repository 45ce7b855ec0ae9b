# is_copied: the controllers have copied the metadata from ZooKeeper.
is_copied() { zk get /migration | grep -E '"kraft_metadata_offset":[1-9]'; }

# metric_is_zero NAME: reads a KafkaController metric from the active controller.
metric_is_zero() {
  local node
  node=$(echo "$NODES" | awk -v id="$(quorum_leader)" 'id != "" && $2 == id { print $1 }')
  [ -n "$node" ] && "kafka-jmx$SUFFIX" --jmx-url "$(jmx_url "$node")" --one-time true \
    --object-name "kafka.controller:type=KafkaController,name=$1" | grep ',0$'
}

zookeeper_epoch() { zk get /controller_epoch | grep -xE '[0-9]+'; }
kraft_epoch() { zk get /migration | sed -nE 's/.*"kraft_controller_epoch":(-?[0-9]+).*/\1/p'; }

# raise_epoch: never lowers the epoch, because brokers would reject a controller with a lower one.
raise_epoch() {
  local old kraft
  old=$(zookeeper_epoch) && kraft=$(kraft_epoch) || return
  [ "${kraft:--1}" -lt "$old" ] || zk set /controller_epoch $((kraft + 1))
}

epoch_is_raised() {
  local old kraft
  old=$(zookeeper_epoch) && kraft=$(kraft_epoch) && [ "${kraft:--1}" -le "$old" ]
}

is_forgotten() { zk ls / | grep '^\[' | grep -vw migration; }
