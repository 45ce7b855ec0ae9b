# Stands in for the tools that generated scripts call, and reports hostile text that has become a
# command or an option.
exec 3>&2
hostile() { echo "HAZARD: a script executed the marker" >&3; }

stub() {
  echo CALLED >&3
  local previous='' word
  for word; do
    case "$previous $word" in
    "-- "*) break ;;
    --*) ;; # the value of an option
    *" -oHostile"*) [[ $word != -oHostile* ]] || echo "HAZARD: $1 got the option $word" >&3 ;;
    esac
    previous=$word
  done
}

for tool in ansible-playbook aws docker kubectl sleep sudo zookeeper-shell{,.sh} \
  kafka-{broker-api-versions,cluster,configs,features,jmx,metadata-quorum}{,.sh} \
  kafka-{reassign-partitions,storage,topics}{,.sh}; do
  eval "$tool() { stub $tool \"\$@\"; }"
done

# The remote shell parses the arguments again.
ssh() {
  stub ssh "$@"
  [ "$1" != -- ] || shift
  shift
  (eval "$*")
}
