"""Runs the load generator against one kind of broker, and prints a line for each run."""

from __future__ import annotations

import argparse
import tempfile
from contextlib import ExitStack
from pathlib import Path

from benchmarks.load.brokers import apache_kafka, raftkafka
from benchmarks.load.control import Control
from benchmarks.load.generator import Load, Sample
from benchmarks.load.workloads import SHAPES, VARIANTS, Shape, Variant, shape_of


def main() -> None:
    arguments = _arguments()
    variant = _combined([VARIANTS[name] for name in arguments.variant or ["plain"]])
    fetch_s = 0 if arguments.no_fetch else arguments.seconds / 2
    settings = dict(each.split("=", 1) for each in arguments.set)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="raftkafka-load-")))
        if arguments.kafka:
            brokers = stack.enter_context(apache_kafka(variant.replicas, directory, settings)).for_variant(variant)
        else:
            brokers = stack.enter_context(raftkafka(variant, directory, settings))
        control = stack.enter_context(Control(brokers.ports, brokers.authority))
        print("broker processes:", *brokers.pids, flush=True)
        for name in arguments.shapes:
            load = Load(brokers, control, shape_of(name), variant.codec)
            for _ in range(arguments.runs):
                for api, sample in load.round(arguments.seconds, fetch_s).items():
                    print(f"{api:8}{name:7}{_line(sample)}", flush=True)
            load.delete_topic()
        print(f"resident memory: {brokers.resident_mb():.0f} MB")


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.load", description=__doc__)
    numbers = ",".join(Shape._fields).upper()
    parser.add_argument("shapes", nargs="+", metavar="SHAPE", help=f"{', '.join(SHAPES)}, or {numbers}")
    parser.add_argument("-v", "--variant", action="append", choices=VARIANTS, help="repeat it to combine variants")
    parser.add_argument("-s", "--seconds", type=float, default=2, help="of producing; fetching takes half as long")
    parser.add_argument("-r", "--runs", type=int, default=1)
    parser.add_argument(
        "-o", "--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of the brokers"
    )
    parser.add_argument("-p", "--no-fetch", action="store_true", help="only produce")
    parser.add_argument("--kafka", action="store_true", help="run Apache Kafka instead of raftkafka")
    return parser.parse_args()


def _combined(variants: list[Variant]) -> Variant:
    changes = {
        key: value for each in variants for key, value in each._asdict().items() if value != getattr(Variant(), key)
    }
    return Variant(**changes)


def _line(sample: Sample) -> str:
    broker_s = sample.broker_cores * sample.seconds
    compiler = f" (compiler {sample.compiler_cores:.2f})" if sample.compiler_cores else ""
    return (
        f"{sample.requests_per_s:8.0f} requests/s {sample.megabytes_per_s:7.1f} MB/s   "
        f"cores: broker {sample.broker_cores:.2f}{compiler}, client {sample.client_cores:.2f}   "
        f"broker: {broker_s / sample.requests * 1e6:.1f} us/request, {broker_s / sample.megabytes * 1e3:.2f} s/GB"
    )


main()
