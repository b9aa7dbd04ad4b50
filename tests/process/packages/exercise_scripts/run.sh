#!/bin/bash
# The exercises of a Kafka course, with Kafka's commands alone: run.sh STAGE HOST:PORT
# kafka-4.4.0.out is what all three stages print with Apache Kafka and its tools.
set -o pipefail
at=(--bootstrap-server "$2")

# Prints a command and its output, without IDs, times and ports. Only the named lines of standard error are kept.
show() {
  echo "\$ $*"
  { "$1" "${at[@]}" "${@:2}" 2>&1 >&3 | grep -E '^(Processed a total|Consumer group|org.apache.*NotEnoughReplicas)' >"$errors"; } 3>&1 |
    sed -E 's/(TopicId: |CreateTime:|Epoch: |127.0.0.1:)[-_[:alnum:]]+/\1…/; s/-[0-9a-f]{8}-[-0-9a-f]{27}/-…/'
  cat "$errors"
}
errors=$(mktemp)

# wait_for TEXT COMMAND…
wait_for() {
  local deadline=$((SECONDS + 90))
  until [[ $("$2" "${at[@]}" "${@:3}" 2>/dev/null) == *"$1"* ]]; do
    [ $SECONDS -lt $deadline ] || { echo "$2 never printed $1" && exit 1; }
    sleep 0.2
  done
}

watch_lag() {
  show kafka-topics --create --topic orders --partitions 1
  show kafka-topics --alter --topic orders --partitions 2
  show kafka-topics --describe --topic orders
  printf 'shop:north\t%s\n' bob=1 bob=2 bob=3 bob=4 |
    show kafka-console-producer --topic orders --reader-property parse.key=true --reader-property key.separator== \
      --reader-property parse.headers=true --command-property compression.type=gzip
  show kafka-console-consumer --topic orders --group billing --from-beginning --max-messages 3 \
    --formatter-property=print.{key,headers,partition,offset,timestamp}=true
  show kafka-consumer-groups --list
  show kafka-consumer-groups --describe --group billing
  kafka-console-consumer "${at[@]}" --topic orders --group billing --max-messages 2 >/dev/null 2>&1 &
  wait_for Stable kafka-consumer-groups --describe --group billing --state
  show kafka-consumer-groups --list --state stable --type
  show kafka-consumer-groups --describe --group billing --members --verbose
  show kafka-consumer-groups --describe --group billing --state
  show kafka-consumer-groups --reset-offsets --group billing --topic orders --to-earliest --execute
  show kafka-consumer-groups --delete --group billing
  printf 'bob\t5\n' | show kafka-console-producer --topic orders --reader-property parse.key=true
  wait
  show kafka-consumer-groups --describe --group billing
}

reset_offsets() {
  show kafka-consumer-groups --reset-offsets --group billing --topic orders --shift-by -2 --dry-run
  kafka-consumer-groups "${at[@]}" --reset-offsets --group billing --all-topics --to-offset 4 --dry-run --export >"$errors.csv" 2>/dev/null
  cat "$errors.csv"
  show kafka-consumer-groups --reset-offsets --group billing --all-topics --by-duration PT1H --execute
  show kafka-console-consumer --topic orders --group billing --max-messages 5
  kafka-consumer-groups "${at[@]}" --reset-offsets --group billing --from-file "$errors.csv" --execute 2>/dev/null
  show kafka-console-consumer --topic orders --group billing --max-messages 1
  show kafka-consumer-groups --delete-offsets --group billing --topic orders:0
  show kafka-consumer-groups --delete --group billing
}

shorten_retention() {
  show kafka-get-offsets --topic orders --time earliest
  show kafka-configs --alter --entity-type topics --entity-name orders --add-config retention.ms=1000,segment.ms=60000
  wait_for retention.ms kafka-configs --describe --topic orders
  show kafka-configs --describe --entity-type topics --entity-name orders
  wait_for :5 kafka-get-offsets --topic orders --time -2
  show kafka-get-offsets --topic-partitions 'ord.*:0-2' --time -2
  show kafka-console-consumer --topic orders --partition 0 --offset earliest --timeout-ms 1000
  show kafka-configs --alter --topic orders --delete-config retention.ms
  show kafka-configs --alter --entity-type brokers --entity-default --add-config 'log.cleanup.policy=[delete]'
  wait_for cleanup kafka-configs --describe --broker-defaults
  show kafka-configs --describe --entity-type brokers
  show kafka-topics --delete --topic 'ord.*'
}

compact() {
  local keyed=(--topic salaries --reader-property parse.key=true --reader-property key.separator=: --reader-property null.marker=NULL)
  local from_start=(--topic salaries --partition 0 --offset earliest '--formatter-property=print.'{offset,key}'=true')
  show kafka-topics --create --topic salaries --config cleanup.policy=compact --config segment.ms=100 \
    --config min.cleanable.dirty.ratio=0.001
  show kafka-topics --describe --topic salaries
  printf '%s\n' ann:1 bob:2 ann:3 cat:4 bob:NULL | show kafka-console-producer "${keyed[@]}"
  # A segment rolls at the first write after segment.ms, and the active one is never compacted.
  sleep 0.2
  echo dan:5 | show kafka-console-producer "${keyed[@]}"
  wait_for Offset:2 kafka-console-consumer "${from_start[@]}" --max-messages 1
  show kafka-console-consumer "${from_start[@]}" --max-messages 4 --formatter-property null.literal=deleted
}

finalise() {
  show kafka-features disable --feature streams.version
  wait_for 'SupportedMaxVersion: 1                FinalizedVersionLevel: 0' kafka-features describe
  show kafka-features upgrade --feature streams.version=1 --dry-run
  show kafka-features upgrade --feature streams.version=1
  wait_for "$(printf 'streams.version %24s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: 1' '' 0 1)" \
    kafka-features describe
  show kafka-features describe | grep -E '^\$|group|streams|transaction'
  show kafka-metadata-quorum describe --status | grep -E '^\$|LeaderEpoch|Lag'
  show kafka-leader-election --election-type preferred --topic salaries --partition 0
}

case $1 in
  one-broker)
    watch_lag
    reset_offsets
    shorten_retention
    compact
    finalise
    ;;
  two-brokers)
    wait_for 'id: 2' kafka-broker-api-versions
    show kafka-topics --create --topic payments --replication-factor 2 --config min.insync.replicas=2
    echo first | show kafka-console-producer --topic payments
    ;;
  second-broker-stopped)
    wait_for $'Isr: 1\t' kafka-topics --describe --topic payments --under-min-isr-partitions
    echo second | show kafka-console-producer --topic payments --command-property acks=all
    ;;
esac
