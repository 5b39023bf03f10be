#!/bin/bash
# Kafka's start script, with the variables and defaults of the image.
if [[ ${1-} == -daemon && $# -gt 1 ]]; then
  setsid /opt/raftkafka/bin/rk-container --config "${@:2}" </dev/null &
elif [[ ${1--} == -* ]]; then
  exec /opt/raftkafka/bin/kafka-server-start.sh "$@"
else
  exec /opt/raftkafka/bin/rk-container --config "$@"
fi
