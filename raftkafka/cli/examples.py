"""An example or two for every command: in its `--help`, and in the manual page.

Invariant: a pasted example harms no cluster. If its command can do harm without a question, the example is a dry run,
or names only things that are called `demo`, or needs a file that the user has written for it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

import click

EXAMPLES: Final[Mapping[str, Sequence[str]]] = {
    "rk": ("rk up", "echo hello | rk produce demo", "rk consume demo --from-beginning"),
    "rk up": ("rk up", "rk up --nodes 3", "rk up --nodes 3 --secure", "rk up --load incident.rkcap"),
    "rk broker": ("rk broker server.properties", "rk broker --check server.properties"),
    "rk topic alter": ("rk topic alter demo --partitions 6", "rk topic alter demo --replication-factor 3"),
    "rk topic create": (
        "rk topic create orders",
        "rk topic create orders --partitions 6 --replication-factor 3 --config retention.ms=1d",
    ),
    "rk topic delete": ("rk topic delete orders payments",),
    "rk topic delete-records": ("rk topic delete-records orders --partition 0 --before 5000",),
    "rk topic describe": ("rk topic describe", "rk topic describe orders --json"),
    "rk topic list": ("rk topic list", "rk topic list --internal"),
    "rk topic purge": ("rk topic purge orders --dry-run", "rk topic purge orders"),
    "rk produce": (
        "echo hello | rk produce demo",
        r"rk produce demo --file orders.tsv --key-separator '\t'",
        "rk produce demo --file orders.jsonl --subject orders-value",
        "rk produce demo-copy --file saved.jsonl --format json",
    ),
    "rk consume": (
        "rk consume orders --from-beginning",
        "rk consume orders --group demo",
        "rk consume orders --last 10 --until-end --decode",
        "rk consume orders --since 2h",
        r"rk consume orders --from-beginning --until-end --template '{offset} {key} {value}\n'",
    ),
    "rk worker": (
        "rk worker signup",
        "rk worker reports --processes 4",
        "rk worker tasks:send_mail --topic mails --group mailer",
        "rk worker shop.images:resize --topic uploads --topic imports --group images --concurrency 8",
    ),
    "rk schema list": ("rk schema list", "rk schema list orders-value"),
    "rk schema show": ("rk schema show orders-value", "rk schema show orders-value/2", "rk schema show --id 7"),
    "rk schema register": ("rk schema register demo-value order.proto --reference money.proto=money/1",),
    "rk schema check": ("rk schema check orders-value order.avsc",),
    "rk schema delete": ("rk schema delete orders-value/2", "rk schema delete orders-value --permanent"),
    "rk schema delete-all": ("rk schema delete-all",),
    "rk schema compatibility": (
        "rk schema compatibility orders-value",
        "rk schema compatibility demo-value --set FULL",
        "rk schema compatibility demo-value --reset",
    ),
    "rk group dead-letters": ("rk group dead-letters workers", "rk group dead-letters workers --limit 1000 --json"),
    "rk group delete": ("rk group delete billing",),
    "rk group delete-offsets": ("rk group delete-offsets billing --topic orders",),
    "rk group describe": ("rk group describe billing", "rk group describe billing --watch 2"),
    "rk group list": ("rk group list",),
    "rk group redrive": ("rk group redrive workers --dry-run", "rk group redrive demo"),
    "rk group remove-members": ("rk group remove-members demo pod-1", "rk group remove-members demo --all"),
    "rk group reset-offsets": (
        "rk group reset-offsets billing --topic orders --to-earliest",
        "rk group reset-offsets demo --topic orders --to-earliest --execute",
    ),
    "rk transaction abort": (
        "rk transaction abort demo-1",
        "rk transaction abort --partition demo-0 --start-offset 4711",
    ),
    "rk transaction commit": ("rk transaction commit --partition demo-0 --start-offset 4711",),
    "rk transaction describe": ("rk transaction describe", "rk transaction describe billing-1"),
    "rk transaction find-hanging": ("rk transaction find-hanging", "rk transaction find-hanging --topic orders"),
    "rk transaction list": ("rk transaction list", "rk transaction list --state Ongoing --open-for 5m"),
    "rk jobs list": ("rk jobs list", "rk jobs list --queue mails --state dead --limit 100"),
    "rk jobs show": ("rk jobs show 01b8dac5-b400-7c3e-9d41-5f0a6e2b7c18",),
    "rk jobs retry": ("rk jobs retry 01b8dac5-b400-7c3e-9d41-5f0a6e2b7c18",),
    "rk jobs cancel": ("rk jobs cancel 01b8dac5-b400-7c3e-9d41-5f0a6e2b7c18 --queue mails",),
    "rk schedule list": ("rk schedule list",),
    "rk schedule describe": ("rk schedule describe mails", "rk schedule describe __schedule.mails --limit 100"),
    "rk schedule cancel": ("rk schedule cancel mails --partition 0 --offset 4711",),
    "rk config delete": ("rk config delete retention.ms --topic orders",),
    "rk config describe": ("rk config describe --topic orders --all", "rk config describe --broker 1"),
    "rk config set": (
        "rk config set retention.ms=7d retention.bytes=10GiB --topic demo",
        "rk config set producer_byte_rate=1MB --client-id demo",
    ),
    "rk user delete": ("rk user delete alice",),
    "rk user list": ("rk user list",),
    "rk user set": ("rk user set alice", "rk user set admin --server-properties server.properties"),
    "rk acl allow": (
        "rk acl allow write --user demo-writer --topic demo",
        "rk acl allow read --user demo-reader --topic demo --group demo",
    ),
    "rk acl deny": ("rk acl deny all --user demo-reader --topic demo-secrets",),
    "rk acl list": ("rk acl list", "rk acl list --user importer"),
    "rk acl remove": ("rk acl remove --user importer",),
    "rk export": ("rk export", "rk export --prefix shop."),
    "rk apply": ("rk apply cluster.yaml --dry-run", "rk apply cluster.yaml", "rk apply cluster.yaml --check"),
    "rk deploy": ("rk deploy kafka1.example.com kafka2.example.com kafka3.example.com --out cluster",),
    "rk debug bundle": ("rk debug bundle", "rk debug bundle incident.tar.gz --deployment cluster --since 2h"),
    "rk certs client": ("rk certs client alice",),
    "rk certs node": ("rk certs node kafka1 kafka1.example.com 192.0.2.1",),
    "rk lint": ("rk lint server-1.properties server-2.properties server-3.properties",),
    "rk log adopt": ("rk log adopt demo/server.properties /var/lib/kafka/orders-0 /var/lib/kafka/orders-1",),
    "rk log dump": ("rk log dump raftkafka-data/node-1/orders-0/00000000000000000000.log --deep",),
    "rk log prepare": ("rk log prepare /var/lib/kafka/__consumer_offsets-0 /var/lib/kafka/__consumer_offsets-1",),
    "rk log repair": ("rk log repair raftkafka-data/node-1/orders-0",),
    "rk log replay": ("rk log replay raftkafka-data/node-1",),
    "rk log verify": ("rk log verify raftkafka-data/node-1/orders-0",),
    "rk why group": ("rk why group billing",),
    "rk why partition": ("rk why partition orders-0",),
    "rk reassign cancel": ("rk reassign cancel moves.json",),
    "rk reassign execute": ("rk reassign execute moves.json",),
    "rk reassign generate": ("rk reassign generate --topic orders --brokers 2,3,4 > moves.json",),
    "rk reassign list": ("rk reassign list",),
    "rk reassign verify": ("rk reassign verify moves.json",),
    "rk cluster add-voter": ("rk cluster add-voter 4 node4.example.com:9093",),
    "rk cluster balance": ("rk cluster balance --dry-run", "rk cluster balance --throttle 20MB --dry-run"),
    "rk cluster drain": ("rk cluster drain 4 --dry-run",),
    "rk cluster elect-leaders": ("rk cluster elect-leaders", "rk cluster elect-leaders --topic orders --partition 0"),
    "rk cluster take-over-store": ("rk cluster take-over-store --adopt --dry-run",),
    "rk cluster may-stop": ("rk cluster may-stop 2", "rk cluster may-stop 2 --wait 10m"),
    "rk cluster remove": ("rk cluster remove 4 5 --dry-run",),
    "rk cluster remove-voter": ("rk cluster remove-voter 99",),
    "rk cluster replicate": ("rk cluster replicate --dry-run", "rk cluster replicate demo"),
    "rk cluster status": ("rk cluster status", "rk cluster status --watch 1"),
    "rk cluster upgrade": ("rk cluster upgrade --dry-run",),
    "rk link check": ("rk link check --from kafka1:9093 --from-config kafka.properties", "rk link check demo"),
    "rk link create": (
        "rk link create demo --from kafka1:9093 --from-config kafka.properties",
        "rk link create demo --from kafka1:9092 --topics 'orders|payments' --throttle 50MB",
    ),
    "rk link status": ("rk link status", "rk link status demo --partitions"),
    "rk link alter": ("rk link alter demo --throttle 0", "rk link alter demo --from-config new-password.properties"),
    "rk link pause": ("rk link pause demo",),
    "rk link resume": ("rk link resume demo",),
    "rk link promote": ("rk link promote demo", "rk link promote demo --topic orders", "rk link promote demo --force"),
    "rk link salvage": ("rk link salvage failover.txt --bootstrap-server east1:9092 --promoted west1:9092",),
    "rk link resend": ("rk link resend left-behind.jsonl --topic orders",),
    "rk link prepare-rollback": (
        "rk link prepare-rollback promoted.json --to kafka1:9093 --to-config kafka.properties",
    ),
    "rk link finish-rollback": ("rk link finish-rollback mm2.properties",),
    "rk link delete": ("rk link delete demo", "rk link delete demo --delete-topics"),
    "rk backup status": ("rk backup status", "rk backup status --wait"),
    "rk backup now": ("rk backup now",),
    "rk backup list": ("rk backup list", "rk backup list --from s3://backups/kafka --from-config store.properties"),
    "rk backup verify": ("rk backup verify", "rk backup verify --from-config server.properties --at 1h"),
    "rk backup restore": (
        "rk backup restore --from s3://backups",
        "rk backup restore --topic orders --as demo --at 5m",
    ),
    "rk backup cancel": ("rk backup cancel",),
    "rk rebuild begin": ("rk rebuild begin demo/server-1.properties",),
    "rk rebuild follow": ("rk rebuild follow demo/server.properties",),
    "rk rebuild join": ("rk rebuild join demo/server-2.properties --cluster-id 6a4f0c1be0d14f5c9f3a6a0a5b1f7d2e",),
    "rk rebuild show": ("rk rebuild show server-1.properties server-2.properties server-3.properties",),
    "rk pod start": ("rk pod start /etc/raftkafka/chart",),
    "rk pod join": ("rk pod join /etc/raftkafka/chart",),
    "rk pod leave": ("rk pod leave /etc/raftkafka/chart",),
    "rk pod shrink": ("rk pod shrink demo-chart --replicas 3",),
    "rk capture": (
        "rk capture --topic orders --last 1000 --group billing incident.rkcap",
        "rk capture --topic orders:3 --from 4700 --to 4800 --mask none incident.rkcap",
    ),
    "rk bench consumer": ("rk bench consumer bench-test --records 1000000",),
    "rk bench latency": ("rk bench latency bench-test --rate 1000 --records 60000",),
    "rk bench producer": ("rk bench producer bench-test --records 1000000 --record-size 100",),
    "rk demo": ("rk demo", "rk demo --log /var/log/syslog --hold"),
    "rk profile create": (
        "rk profile create staging --bootstrap-server staging1:9092,staging2:9092",
        "rk profile create prod --command-config cluster/admin.properties",
    ),
    "rk profile list": ("rk profile list",),
    "rk profile delete": ("rk profile delete staging",),
    "rk completion": ('eval "$(rk completion bash)"',),
    "rk man": ("rk man | man -l -",),
}


def add_examples(command: click.Command, path: str) -> None:
    """Append the examples to the help of `command`."""
    examples = EXAMPLES.get(path, ())
    if examples:
        # The first line stops click from rewrapping the paragraph.
        command.epilog = "\n".join(
            ["\b", "Examples:" if len(examples) > 1 else "Example:", *map("  {}".format, examples)]
        )
