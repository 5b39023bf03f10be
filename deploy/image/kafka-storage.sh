#!/bin/sh
exec /opt/raftkafka/bin/python -I -m raftkafka.cli.container.storage "$@"
