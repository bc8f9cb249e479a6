# duolog's workshop. `make help` lists what there is; .ci/run calls only these targets.

GO        ?= go
BIN       := bin/duolog
VERSION   ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS   := -s -w -X main.version=$(VERSION)
# The profile by which the compiler optimises; see docs/decisions/profile-guided-builds.md. PGO=off builds without it.
PGO       ?= cmd/duolog/cpu.pprof
FUZZTIME  ?= 10m
SEEDS     ?= 500
ROUNDS    ?= 20
FAULTFLAGS ?=
BENCHFLAGS ?=
IMAGE     ?= duolog:latest
IMAGE_ARCH ?= $(shell $(GO) env GOARCH)
CONFORMANCEFLAGS ?=
ECOSYSTEMFLAGS ?=

# The packages whose bugs are races: they run under the race detector in `make test`, as far as the machine has a C
# compiler, which the detector needs. Pure packages and enumerations of faults would only be slower under it. `make race`
# runs everything under it.
RACY      := ./raftlog ./rocketcore ./rocketcore/group ./rocketcore/txn ./kraft ./protocol/... ./kafkacompat/... ./rocketcompat/... ./broker/... ./internal/bubble ./test/kafka

# The packages of all Go modules. go.work lets commands at the root find them; ./... are those of the product alone.
PACKAGES  := ./... ./test/... ./examples/go/...

.DEFAULT_GOAL := help
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

help: ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## compile bin/duolog, one static binary
	GOWORK=off CGO_ENABLED=0 $(GO) build -trimpath -pgo $(PGO) -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/duolog

run: build ## start a node on 127.0.0.1 with its data in ./data
	$(BIN) start

cluster-up: ## three nodes in containers of the image, until all are healthy; needs a Docker engine
	docker compose -f docker/compose.cluster.yaml up -d --wait

cluster-down: ## end them; their volumes stay
	docker compose -f docker/compose.cluster.yaml down

cluster: build ## three nodes on 127.0.0.1, until Ctrl-C; their data stays in data/cluster
	$(GO) run ./test/lab cluster -binary $(BIN)

demo: build ## a node, real Kafka and RocketMQ clients of both kinds, every record counted; a few seconds
	$(GO) run ./test/lab demo -binary $(BIN)

conformance: build ## clients that others wrote judge a node, or with CONFORMANCEFLAGS='-nodes 3' a cluster: kcat, confluent-kafka, kafkajs, Java of both kinds, Kafka's tools
	$(GO) run ./test/lab conformance -binary $(BIN) $(CONFORMANCEFLAGS)

ecosystem: build ## programs around Kafka judge a node: Connect, Debezium, MirrorMaker 2, Streams, Quix Streams, Spring, Flink; minutes, most of them in JVMs
	$(GO) run ./test/lab ecosystem -binary $(BIN) $(ECOSYSTEMFLAGS)

conformance-peers: build ## the same scenarios against Apache Kafka and RocketMQ, and where our answers differ from Kafka's, field by field
	$(GO) run ./test/lab conformance -peer kafka $(CONFORMANCEFLAGS)
	$(GO) run ./test/lab conformance -peer rocketmq $(CONFORMANCEFLAGS)
	$(GO) run ./test/lab differential -binary $(BIN)
	$(GO) run ./test/lab differential -binary $(BIN) -permissions

access-test: build ## nine clients try every listener and mechanism with right, wrong, expired and missing credentials; the originals' answers judge
	$(GO) run ./test/lab access -binary $(BIN) $(ACCESSFLAGS)
	$(GO) run ./test/lab conformance -binary $(BIN) -signed

mqadmin: build ## every verb of Apache's mqadmin against four nodes and against Apache RocketMQ; writes the table of docs/compatibility-rocketmq.md
	$(GO) run ./test/lab mqadmin -binary $(BIN)

bench-filtering: build ## the CPU that filters by tag and by SQL92 cost Apache RocketMQ and us, for each message
	$(GO) run ./test/lab filtering -binary $(BIN)

client-suites: build ## the tests that the authors of franz-go, sarama and librdkafka wrote for their clients, against clusters; librdkafka's need a C++ compiler
	$(GO) run ./test/lab suites -binary $(BIN) $(SUITESFLAGS)

peers: ## Apache Kafka and Apache RocketMQ on 127.0.0.1, until Ctrl-C
	$(GO) run ./test/lab peers

release: ## what people install, in bin/release: archives, Debian packages, images, checksums
	$(GO) run ./release -version $(VERSION)

release-test: ## install the Debian package in an empty root and use it there, and package duolog in a program of its own; needs dpkg
	$(GO) run ./release -version $(VERSION) -to bin/release-test -try

image: ## the image for IMAGE_ARCH (this machine's), named IMAGE; needs a Docker engine, which takes it
	$(GO) run ./release -image -version $(VERSION) -to bin/image -platforms linux/$(IMAGE_ARCH) -name $(IMAGE)
	docker load -i bin/image/duolog_$(VERSION)_linux_$(IMAGE_ARCH)_image.tar.gz

docker-test: ## the image and the compose file under a Docker engine of their own; clients inside and outside (needs root)
	$(GO) run ./test/lab docker $(DOCKERFLAGS)

# The web console's tools need Node.js 20.19 or newer, and npm. Building the binary needs neither.
CONSOLE_TOOLS := console/web/node_modules/.package-lock.json
$(CONSOLE_TOOLS): console/web/package-lock.json
	cd console/web && npm ci --ignore-scripts --no-fund --no-audit --loglevel error --fetch-retries 5

console: $(CONSOLE_TOOLS) ## format the web console's sources and compile them to console/dist, which is committed
	cd console/web && npm run --silent format && npm run --silent build

console-lint: $(CONSOLE_TOOLS) ## the console's types against the OpenAPI file, eslint, prettier, and whether console/dist is current
	cd console/web && npm run --silent lint

console-test: build $(CONSOLE_TOOLS) ## Chromium (on the path, or CHROMIUM) uses every page of the console; screenshots in bin/screenshots
	$(GO) run ./test/lab browser -binary $(BIN) $(BROWSERFLAGS)

alerts-test: ## the rules of docker/grafana/alerts.yaml against made-up metrics; needs Prometheus' promtool
	cd docker/grafana && promtool check rules alerts.yaml && promtool test rules alerts_test.yaml

test: lint ## lint and every test; what CI runs
	@./.ci/go-test '$(GO)' '$(PACKAGES)' $(RACY)

# How long `make soak` loads, and how often `make starts` starts.
MINUTES   ?= 60
N         ?= 10000
PEERSFLAGS ?=
bench-peers: build ## Apache Kafka, Apache RocketMQ and us under the same loads in turns; writes the tables of docs/benchmarks.md
	$(GO) run ./test/lab versus -binary $(BIN) $(PEERSFLAGS)

pgo: build ## profile nodes under the loads of make bench-peers, for docs/benchmarks.md and for the compiler
	$(GO) run ./test/lab versus -binary $(BIN) -only profiles -pgo $(PGO) $(PEERSFLAGS)

GIB       ?= 1
COMPACTIONFLAGS ?=
bench-compaction: build ## Apache Kafka and we compact GIB (1) GiB of the same records, alone and under load; 20 need 30 GB of disk
	$(GO) run ./test/lab compaction -binary $(BIN) -gib $(GIB) $(COMPACTIONFLAGS)

soak: build ## mixed load of both protocols for MINUTES (60) while retention deletes; memory, goroutines and disk must stay flat
	$(GO) run ./test/lab soak -binary $(BIN) -time $(MINUTES)m

starts: build ## N (10000) starts of an empty node, every other one killed
	$(GO) run ./test/lab starts -binary $(BIN) -n $(N)

examples: build ## every program in examples/ against a node
	$(GO) run ./test/lab examples -binary $(BIN)

readme-test: ## follow both READMEs and the pages below docs/ word for word, in a fresh clone of what is committed
	$(GO) run ./test/lab readme

race: ## every test under the race detector (needs a C compiler)
	CGO_ENABLED=1 $(GO) test -race -timeout 30m $(PACKAGES)

lint: ## gofmt, go vet, staticcheck
	@unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')); \
	if [ -n "$$unformatted" ]; then echo "not formatted by gofmt:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet $(PACKAGES)
	$(GO) tool staticcheck $(PACKAGES)

fuzz: ## every fuzz target for FUZZTIME (10m), two at a time
	@./.ci/fuzz '$(GO)' '$(FUZZTIME)'

sim: ## the replicated log, and whole nodes, each under SEEDS (500) random histories of faults
	$(GO) test ./raftlog -run TestSim -count 1 -v -timeout 2h -sim.seeds $(SEEDS)
	$(GO) run ./test/sim/exact -seeds $(SEEDS)

.PHONY: sim-seed
sim-seed: ## one simulation of whole nodes, SEED, with everything that happens in it
	$(GO) run ./test/sim/exact -from $(SEED) -seeds 1 -trace

faults: ## three nodes are killed, paused and cut off ROUNDS (20) times each under load; as root also FAULTFLAGS='-namespaces -faults kill,pause,cut,disk'
	$(GO) test ./test/system -run TestFaults -count 1 -v -timeout 2h -rounds $(ROUNDS) $(FAULTFLAGS)

OLDER     ?= HEAD~1
.PHONY: upgrade
upgrade: ## the nodes of a cluster are upgraded one after another under load, from the binary of the commit OLDER (HEAD~1)
	rm -rf bin/older && mkdir -p bin/older/source
	git archive $(OLDER) | tar -x -C bin/older/source
	cd bin/older/source && GOWORK=off CGO_ENABLED=0 $(GO) build -trimpath -o ../duolog ./cmd/duolog
	rm -rf bin/older/source
	$(GO) test ./test/system -run 'TestFaults|TestMembersKeepTheirQueues' -count 1 -v -timeout 30m -rounds 6 -faults restart -older $(CURDIR)/bin/older/duolog

soak-groups: ## fifty members of Kafka groups join, leave, crash and hang for two minutes, and every record is counted
	$(GO) test ./test/system -run TestSoak -count 1 -v -timeout 10m -soak.members 50 -soak.time 2m

soak-members: ## RocketMQ consumers as processes that come, go and are killed: 20 times in an orderly group, and over 10,000 dead letters
	$(GO) test ./test/system -run 'TestOrderly|TestDeadLetters|TestShare|TestLongPoll' -count 1 -v -timeout 30m -changes 20 -messages 10000

bench: build ## speed, restart and memory, measured in one run (the temporary directory must lie on a real disk)
	$(GO) test ./raftlog -run '^$$' -bench GroupCommit -benchtime 1x
	$(GO) run ./test/lab bench -binary $(BIN) $(BENCHFLAGS)

bench-rocketmq: build ## RocketMQ's own benchmark programs drive us and Apache RocketMQ in turns; part of make bench-peers
	$(GO) run ./test/lab versus -binary $(BIN) -only java $(PEERSFLAGS)

clean: ## remove what was built
	rm -rf bin
