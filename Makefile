# `make help` lists the targets. CONTRIBUTING.md says when to run which.

GO       ?= go
BIN      := bin/duolog
# VERSION overrides the version in internal/buildinfo.
VERSION  ?= $(shell sed -n 's/^const Version = "\(.*\)"/\1/p' internal/buildinfo/buildinfo.go)
LDFLAGS  := -s -w -X main.version=$(VERSION)
# The profile for profile-guided optimisation. PGO=off builds faster.
PGO      ?= cmd/duolog/cpu.pprof
FUZZTIME ?= 10m
SEEDS    ?= 500
ROUNDS   ?= 20
MINUTES  ?= 60
N        ?= 10000
GIB      ?= 1
# The commit of the previous release.
OLDER    ?= f896c416
IMAGE    ?= duolog:latest
IMAGE_ARCH ?= $(shell $(GO) env GOARCH)

# All builds use the same compiler settings, so that tests, tools and other checkouts share compiled packages.
export CGO_ENABLED := 0
export GOFLAGS := $(sort $(shell $(GO) env GOFLAGS) -trimpath)

# The packages of all three modules; ./... is the product alone.
PACKAGES := ./test/... ./... ./examples/go/...
# Packages that start duolog processes and run in real time.
SYSTEM   := ./test/system ./test/closing ./test/lab
# The packages of make test.
FAST      = $$($(GO) list $(PACKAGES) | grep -vxF "$$($(GO) list $(SYSTEM) ./test/tiered)")
# Concurrent packages. The race detector would only slow down the others.
RACY     := ./raftlog ./rocketcore ./rocketcore/group ./rocketcore/txn ./rocketcore/internal/tiering \
	./mqttcompat/... ./kraft ./protocol/... ./kafkacompat/... ./rocketcompat/... ./service/... \
	./broker/... ./internal/testing/bubble ./test/kafka

# make test runs these in full, and the nightly job runs them under the race detector (RACE_SKIP=). They repeat one
# scenario for more seeds or crash points, or test a checker itself, so they exercise no new concurrency.
RACE_SKIP ?= Test(Lease|Timers|Transaction|Compaction)Model$$/^([1-9]|1.)$$|TestSimDetects|DetectsFaults|TestLocksAreExclusive|$\
	TestSalvageSeededCorruption|TestCrashDuringReplacement|TestPowerLossAtEveryOperation|$\
	Test(Packing|Compaction)PowerLoss|TestMetamorphic|TestAgainstModel|FuzzRequestBytes

# Many tests wait for timeouts, so two packages run per CPU. make lint runs vet. A larger heap saves a fifth of the CPU
# time of the compiler and the tests.
GOTEST   := GOGC=400 $(GO) test -vet=off -timeout 30m -p $$((2 * $$(getconf _NPROCESSORS_ONLN)))

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } \
		/^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Build and run

build: ## compile bin/duolog, one static binary
	GOGC=400 GOWORK=off $(GO) build -pgo $(PGO) -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/duolog

run: build ## start a node on 127.0.0.1 with its data in ./data
	$(BIN) start

cluster: build ## start three nodes on 127.0.0.1 with their data in ./data/cluster
	$(GO) run ./test/lab cluster -binary $(BIN)

demo: build ## exchange messages between real Kafka and RocketMQ clients
	$(GO) run ./test/lab demo -binary $(BIN)

# Only changes to the console need Node.js 20.19 or newer: admin/console/dist is committed.
CONSOLE_TOOLS := admin/console/web/node_modules/.package-lock.json
$(CONSOLE_TOOLS): admin/console/web/package-lock.json
	cd admin/console/web && npm ci --ignore-scripts --no-fund --no-audit --loglevel error --fetch-retries 5

console: $(CONSOLE_TOOLS) ## format the web console and compile it to admin/console/dist
	cd admin/console/web && npm run --silent format && npm run --silent build

release: ## write archives, Debian packages, images and checksums to bin/release
	$(GO) run ./cmd/release -version $(VERSION) -pgo $(PGO)

clean: ## remove bin
	rm -rf bin

##@ Checks that CI runs on every commit

test: ## unit and in-process integration tests; needs only Go
	@$(GOTEST) $(FAST) || { echo "To reproduce a failure: make stress PKG=PACKAGE RUN=TEST"; exit 1; }

lint: ## gofmt, go vet and staticcheck
	@unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')); \
	if [ -n "$$unformatted" ]; then echo "not formatted by gofmt:"; echo "$$unformatted"; exit 1; fi
	GOGC=400 $(GO) vet -tags upgrade $(PACKAGES)
	GOGC=400 $(GO) tool staticcheck -tags upgrade $(PACKAGES)

race: ## the concurrent packages under the race detector (SUITE=all: every package); needs a C compiler
	CGO_ENABLED=1 $(GOTEST) -race $(if $(filter all,$(SUITE)),$(PACKAGES),-skip '$(RACE_SKIP)' $(RACY))

test-system: ## real processes that are killed, paused and disconnected
	$(GO) test -vet=off -timeout 30m $(SYSTEM)

test-tiered: ## tiered storage and backups against MinIO, which micromamba installs unless MINIO is set
	$(GO) test -vet=off -timeout 20m ./test/tiered

test-console: console-lint console-test ## type-check and lint the console, then use every page in Chromium

test-docs: examples readme-test ## run the examples, and the commands of the README and docs in a fresh clone

test-release: release-test docker-test ## install and use the Debian package and the container image

conformance: $(if $(SUITE),conformance-$(SUITE),conformance-clients) ## third-party clients; SUITE=ecosystem|peers|oldest|nginx|suites|access|mqadmin|avro|migration

##@ Long runs

sim: ## simulate faults for SEEDS (500) seeds; SEED=n traces one
ifdef SEED
	$(GO) run ./test/sim/exact -from $(SEED) -seeds 1 -trace
else
	$(GO) test ./raftlog -run TestSim -count 1 -v -timeout 2h -sim.seeds $(SEEDS)
	$(GO) run ./test/sim/exact -seeds $(SEEDS)
	$(GO) test ./test/sim -run 'TestMirror|TestSim(PartitionMoves|SlotMoves|Tiered|DiskLoss|HalfFailures)$$' -count 1 -v -timeout 2h -sim.seeds $(SEEDS)
endif

matrix: ## every kind of consumer, in every state, against every action; SEED=n varies the topics and the timing
	GOGC=400 $(GO) test -vet=off ./test/pairwise -run TestMatrix -count 1 -timeout 2h -matrix.cells . -matrix.seed $(or $(SEED),1)

stress: ## repeat the tests for ROUNDS (20) under CPU load, shuffled; PKG=./broker RUN=TestName selects some
	@GO='$(GO)' ROUNDS='$(ROUNDS)' RUN='$(value RUN)' SEED='$(SEED)' PROCS='$(PROCS)' ./.ci/stress $(or $(PKG),$(FAST))

coverage: ## statement coverage of each product package by make test; fails below 70 % for packages over 500 lines
	@GO='$(GO)' ./.ci/coverage $(FAST)

fuzz: ## run every fuzz target for FUZZTIME (10m)
	@./.ci/fuzz '$(GO)' '$(FUZZTIME)'

upgrade: ## upgrade, roll back and finalize under load, from the commit OLDER (the previous release)
	rm -rf bin/older && mkdir -p bin/older/source
	git archive $(OLDER) | tar -x -C bin/older/source
	cd bin/older/source && GOWORK=off $(GO) build -o ../duolog ./cmd/duolog
	rm -rf bin/older/source
	$(GO) test ./test/system -tags upgrade -run 'TestUpgrade|TestMembersKeepTheirQueues' -count 1 -v -timeout 30m -older $(CURDIR)/bin/older/duolog

soak: $(if $(SUITE),soak-$(SUITE),soak-load) ## mixed load for MINUTES (60); SUITE=groups|members|faults|starts|scale-out|rolling-restart|partition-moves

bench: $(if $(SUITE),bench-$(SUITE),bench-node) ## benchmarks; SUITE=peers|rocketmq|mqtt|compaction|filtering|quotas|mirror|tiering|console|schemas|profile

##@ Parts of the targets above

# Each check also installs the software that it lacks.
lab-tools: $(CONSOLE_TOOLS) ## install the third-party software of all checks at once
	$(GO) run ./test/lab install

console-lint: $(CONSOLE_TOOLS) ## type-check and lint the console
	cd admin/console/web && npm run --silent lint

# Needs Chromium on the path, or in CHROMIUM. Writes screenshots to bin/screenshots.
console-test: build $(CONSOLE_TOOLS) ## use every page of the console in Chromium
	$(GO) run ./test/lab browser -binary $(BIN) $(BROWSERFLAGS)

examples: build ## run every program in examples
	$(GO) run ./test/lab examples -binary $(BIN)

readme-test: ## run the commands of the README and docs in a fresh clone
	$(GO) run ./test/lab readme

release-test: ## install and use the Debian package; needs dpkg
	$(GO) run ./cmd/release -version $(VERSION) -pgo $(PGO) -to bin/release-test -try

# Needs root, to start a Docker engine. CROSS=false leaves the image of the other CPU architecture to the nightly job.
docker-test: ## test the image and the compose files
	$(GO) run ./test/lab docker -cross=$(or $(CROSS),true) $(DOCKERFLAGS)

alerts-test: ## test docker/grafana/alerts.yaml; needs Prometheus' promtool
	cd docker/grafana && promtool check rules alerts.yaml && promtool test rules alerts_test.yaml

# CONFORMANCEFLAGS='-nodes 3' tests a cluster.
conformance-clients: build
	$(GO) run ./test/lab conformance -binary $(BIN) $(CONFORMANCEFLAGS)

conformance-peers: build ## run the scenarios on Apache Kafka, Apache RocketMQ and Mosquitto, and compare responses
	$(GO) run ./test/lab conformance -peer kafka $(CONFORMANCEFLAGS)
	$(GO) run ./test/lab conformance -peer rocketmq $(CONFORMANCEFLAGS)
	$(GO) run ./test/lab conformance -peer mosquitto $(CONFORMANCEFLAGS)
	$(GO) run ./test/lab differential -binary $(BIN)
	$(GO) run ./test/lab differential -binary $(BIN) -permissions
	$(GO) run ./test/lab differential -binary $(BIN) -grpc
	$(GO) run ./test/lab bench quotas -binary $(BIN)

conformance-oldest: build ## the oldest version in common use of each client
	$(GO) run ./test/lab conformance -binary $(BIN) -oldest $(CONFORMANCEFLAGS)

conformance-nginx: build ## the gRPC clients through nginx and three nodes, with connections cut at random
	$(GO) run ./test/lab conformance -binary $(BIN) -nginx $(CONFORMANCEFLAGS)

conformance-ecosystem: ecosystem
ecosystem: build ## Connect, Debezium, MirrorMaker 2, Streams, Quix Streams, Spring and Flink
	$(GO) run ./test/lab ecosystem -binary $(BIN) $(ECOSYSTEMFLAGS)

# The second target is the short form.
migration: build ## the migration guides, there and back, with Apache Kafka and RocketMQ 5 and 4.9
	$(GO) run ./test/lab migration -binary $(BIN) $(MIGRATIONFLAGS)
conformance-migration: build
	$(GO) run ./test/lab migration -binary $(BIN) -sources kafka,rocketmq -short -kills 1

# Planned operations under Java clients with default settings. STALLFLAGS='-only kafka,grpc' selects clients.
soak-rolling-restart: build
	$(GO) run ./test/lab rolling-restart -binary $(BIN) $(STALLFLAGS)
soak-partition-moves: build
	$(GO) run ./test/lab partition-moves -binary $(BIN) $(STALLFLAGS)

# A mirror against MirrorMaker 2. MIRRORFLAGS='-mb 500' sets the size.
bench-mirror: build
	$(GO) run ./test/lab bench mirror -binary $(BIN) $(MIRRORFLAGS)

conformance-suites: client-suites
client-suites: build ## the test suites of franz-go, sarama and librdkafka; needs a C++ compiler
	$(GO) run ./test/lab suites -binary $(BIN) $(SUITESFLAGS)

conformance-access: access-test
access-test: build ## every listener and SASL mechanism with valid, wrong, expired and missing credentials
	$(GO) run ./test/lab access -binary $(BIN) $(ACCESSFLAGS)
	$(GO) run ./test/lab conformance -binary $(BIN) -signed

conformance-avro: ## generated Avro schemas, against Apache Avro's Java library
	$(GO) run ./test/lab avro $(AVROFLAGS)

conformance-mqadmin: mqadmin
mqadmin: build ## every mqadmin command, against duolog and Apache RocketMQ; updates docs/mqadmin.md
	$(GO) run ./test/lab mqadmin -binary $(BIN)

# As root, also FAULTFLAGS='-namespaces -faults kill,pause,cut,disk'.
soak-faults:
	$(GO) test ./test/system -run TestFaults -count 1 -v -timeout 2h -rounds $(ROUNDS) $(FAULTFLAGS)

# N starts of an empty node, every other one after a kill.
soak-starts: build
	$(GO) run ./test/lab starts -binary $(BIN) -n $(N)

# Records a new profile for profile-guided optimisation.
bench-profile: build
	$(GO) run ./test/lab bench peers -binary $(BIN) -only profiles -pgo $(PGO) $(PEERSFLAGS)

soak-load: build
	$(GO) run ./test/lab soak -binary $(BIN) -time $(MINUTES)m

# From one node to three and six. SCALEFLAGS='-partitions 40 -groups 3000' changes the size.
soak-scale-out: build
	$(GO) run ./test/lab scale-out -binary $(BIN) $(SCALEFLAGS)

soak-groups:
	$(GO) test ./test/system -run TestSoak -count 1 -v -timeout 10m -soak.members 50 -soak.time 2m

soak-members:
	$(GO) test ./test/system -run 'TestOrderly|TestDeadLetters|TestShare|TestLongPoll' -count 1 -v -timeout 30m -changes 20 -messages 10000

# The temporary directory must be on a real disk.
bench-node: build
	$(GO) test ./raftlog -run '^$$' -bench GroupCommit -benchtime 1x
	$(GO) run ./test/lab bench -binary $(BIN) $(BENCHFLAGS)

bench-peers: build
	$(GO) run ./test/lab bench peers -binary $(BIN) $(PEERSFLAGS)

bench-rocketmq: build
	$(GO) run ./test/lab bench peers -binary $(BIN) -only java $(PEERSFLAGS)

# Rewrites the MQTT tables in docs/benchmarks.md. 50,000 idle connections need `ulimit -Hn` of at least 51,000.
bench-mqtt: build
	$(GO) run ./test/lab bench mqtt -binary $(BIN) $(BENCHFLAGS)

# GIB=20 needs 30 GB of disk.
bench-compaction: build
	$(GO) run ./test/lab bench compaction -binary $(BIN) -gib $(GIB) $(COMPACTIONFLAGS)

bench-filtering: build
	$(GO) run ./test/lab bench filtering -binary $(BIN)

bench-schemas: build
	$(GO) run ./test/lab bench schemas -binary $(BIN)

bench-quotas: build
	$(GO) run ./test/lab bench quotas -binary $(BIN)

bench-console: build
	$(GO) run ./test/lab bench console -binary $(BIN) $(BENCHFLAGS)

# SIZE is in MiB.
bench-tiering: build
	$(GO) run ./test/lab bench tiering -binary $(BIN) -size $(or $(SIZE),1024)

scale: ## measure simulated clusters of SCALE_NODES (10,30,100) nodes with 1,000 partitions per node
	$(GO) test ./test/sim -run 'TestScale$$' -count 1 -v -timeout 1h -sim.nodes $(SCALE_NODES) \
		-sim.partitions 1000
	$(GO) test ./kraft/placement -run NONE -bench Planning

SCALE_NODES ?= 10,30,100

##@ Other servers and containers

peers: ## run Apache Kafka and Apache RocketMQ on 127.0.0.1
	$(GO) run ./test/lab peers

image: ## build the container image, and load it into a Docker engine as IMAGE
	$(GO) run ./cmd/release -image -version $(VERSION) -pgo $(PGO) -to bin/image -platforms linux/$(IMAGE_ARCH) -name $(IMAGE)
	docker load -i bin/image/duolog_$(VERSION)_linux_$(IMAGE_ARCH)_image.tar.gz

cluster-up: ## start three containers
	docker compose -f docker/compose.cluster.yaml up -d --wait

cluster-down: ## stop them
	docker compose -f docker/compose.cluster.yaml down
