"""Apache Kafka on loopback, from the jars that `make conformance` fetches. The benchmarks import this without pytest."""

from tests.support.apache_kafka.cluster import ApacheKafka, write_properties
from tests.support.apache_kafka.java import COMPILER, JARS, JAVA, MISSING, VERSION, compiled, jars_of, javac, run

__all__ = [
    "COMPILER",
    "JARS",
    "JAVA",
    "MISSING",
    "VERSION",
    "ApacheKafka",
    "compiled",
    "jars_of",
    "javac",
    "run",
    "write_properties",
]
