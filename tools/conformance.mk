# The checks beside other people's programs, and the targets that fetch these programs into .conformance.

.PHONY: conformance conformance-jars conformance-clients conformance-programs conformance-kazoo jars-flink histories

# To run a part, name its tests and what they need: make conformance TESTS=tests/conformance/test_kcat.py NEEDS=
TESTS := tests/conformance
NEEDS := conformance-jars conformance-clients conformance-programs

# It needs Java 25, Maven 3.10, Go 1.27 and Node.js 26.
conformance: $(VENV)/.installed-test $(NEEDS) ## Kafka's tools, clients and programs, and ZooKeeper
	$(call pytest,$(TESTS))

MAVEN := mvn --quiet --batch-mode
# The directories in .conformance, and the projects that list their jars.
JARS := jars-kafka-4.4 jars-kafka-2.8 jars-kafka-2.4 jars-mirror-4.4 jars-streams-3.9 jars-suites-4.4
jars-kafka-4.4: tests/conformance/pom.xml
jars-kafka-2.8: tests/conformance/zookeeper/pom.xml
jars-kafka-2.4: tests/conformance/quickstart/pom.xml
jars-mirror-4.4: tests/conformance/mirror/pom.xml
jars-streams-3.9: tests/conformance/streams/pom.xml
jars-suites-4.4: tests/conformance/kafka_suites/pom.xml
CLIENTS := clients-ci clients-sample clients-java clients-python clients-go
.PHONY: $(JARS) $(CLIENTS)

conformance-jars: $(JARS)
$(JARS): jars-%:
	@$(MAVEN) --file $(filter %pom.xml,$^) dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$(CURDIR)/.conformance/$*"

conformance-clients: $(filter-out clients-ci,$(CLIENTS))
# Old releases of Java's client cannot log in on Java 25; see OLD_JAVA in tests/support/kafka_clients.py.
clients-sample: .tools/java21
$(CLIENTS): clients-%: $(VENV)/.installed-test
	@$(BIN)/python -m tests.conformance.client_releases $*

# Confluent's clients 7.9 print schemas with Avro 1.11, and later ones with 1.12.
.PHONY: jars-avro
conformance-jars: jars-avro
jars-avro:
	@for version in 1.11.4 1.12.2; do \
		$(MAVEN) --file tests/conformance/avro/pom.xml -Davro.version=$$version dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$(CURDIR)/.conformance/avro/$$version" || exit; \
	done

jars-flink: MODULES := --projects flink/pom-2.2.xml
conformance-programs jars-flink:
	@$(MAVEN) --file tests/conformance/programs/pom.xml $(MODULES) dependency:copy-dependencies -Djars="$(CURDIR)/.conformance/programs"

# It needs Java 25. SEEDS=n, WITH_RIGHTS=n, COMPACTED=n, FIRST=n.
histories: $(VENV)/.installed-test jars-kafka-4.4 ## the same random requests to a node and to Kafka
	@$(BIN)/python -m tests.conformance.histories --first $(or $(FIRST),1) --count $(or $(SEEDS),200)
	@$(BIN)/python -m tests.conformance.histories --first $(or $(FIRST),1) --count $(or $(WITH_RIGHTS),200) --rights
	@$(BIN)/python -m tests.conformance.histories.compaction --first $(or $(FIRST),1) --count $(or $(COMPACTED),50)

# Kazoo's package includes its tests. Those that need packages outside the set `kazoo` are skipped.
conformance-kazoo: $(VENV)/.installed-kazoo ## kazoo's own tests against the ZooKeeper port
	@RAFTKAFKA_SKIPS= $(BIN)/python -m pytest -q -rfEs -p tests.conformance.kazoo_cluster -p no:randomly -W default --timeout 60 -c /dev/null --rootdir $(VENV) --pyargs kazoo.tests
