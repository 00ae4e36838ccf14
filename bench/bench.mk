# bench.mk - the load generators; bench/run starts brokers and measures.
#   make bench                 prints a table
#   make bench BENCH='json'    only that question; bench/run lists them
BENCH ?=
#   make soak-load SOAK="--seconds 60"   two brokers under steady load: nothing may grow (half an hour)
#   make soak T=30m PARTS="seeds chaos"  that, the simulator, the fuzzers, chaos and crashes (tools/soak)
SOAK  ?=
PARTS ?=
# The T of make fuzz has a default of its own.
SOAK_T = $(if $(filter command environment,$(firstword $(origin T))),$(T),30m)
$(addprefix $(BUILD)/bench/,bare lagging sink): %: %.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/mqtt_load: $(BUILD)/bench/mqtt_load.o $(call lib_of,load base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
DRIVERS = $(patsubst %.c,$(BUILD)/%.o,$(wildcard bench/driver*.c)) $(BUILD)/libload.a
$(BUILD)/bench/generator: $(BUILD)/bench/generator.o $(DRIVERS)
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/tests: $(DRIVERS)
$(BUILD)/bench/append: $(BUILD)/bench/append.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/workers: $(BUILD)/bench/workers.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -pthread -o $@ $^ -lm
$(BUILD)/bench/match: $(BUILD)/bench/match.o $(BUILD)/libload.a $(call lib_of,core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
$(BUILD)/bench/history: $(BUILD)/bench/history.o $(call lib_of,store core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

$(BUILD)/bench/retain: $(BUILD)/bench/retain.o $(call lib_of,store core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

bench: $(BUILD)/hearsay $(patsubst %,$(BUILD)/bench/%,generator history lagging retain)
	bench/run --build $(BUILD) $(BENCH)

#   make bench-peers           beside other brokers; ROUNDS and SECONDS from the environment
bench-peers: $(BUILD)/hearsay $(patsubst %,$(BUILD)/bench/%,generator mqtt_load append bare sink history match workers)
	bench/peers --build $(BUILD) $(BENCH)

#   make bench-tail            what the slowest deliveries wait for; needs perf and root
bench-tail: $(BUILD)/hearsay $(BUILD)/bench/generator
	bench/tail --build $(BUILD) $(BENCH)
.PHONY: bench-tail

#   make bench-access          what TLS, logins and rules cost
bench-access: $(BUILD)/hearsay
	bench/access --build $(BUILD) $(BENCH)

#   make bench-sessions        MQTT clients that return at once, and what sessions cost between brokers
bench-sessions: $(BUILD)/hearsay
	bench/sessions --build $(BUILD) $(BENCH)

#   make bench-house           what the devices of a house cost a small disk; bench/house lists the questions
bench-house: $(BUILD)/hearsay $(BUILD)/bench/mqtt_load
	bench/house --build $(BUILD) $(BENCH)
.PHONY: bench-house

#   make bench-bridge          the rate of a bridge, the memory of its backlog, and a hub with 1,000
bench-bridge: $(BUILD)/hearsay $(BUILD)/bench/generator
	bench/bridge --build $(BUILD) $(BENCH)
.PHONY: bench-bridge

#   make bench-delete          deleting one of 200 topics from 10 million messages
bench-delete: $(BUILD)/hearsay
	bench/delete --build $(BUILD)

#   make bench-history         the last messages, ranges and series among 10 million messages
bench-history: $(BUILD)/hearsay $(BUILD)/bench/history
	bench/ranges --build $(BUILD)
.PHONY: bench-history

#   make bench-readings BENCH='years floods'   the statistics; bench/readings --help lists the parts
bench-readings: $(BUILD)/hearsay $(BUILD)/bench/replay
	bench/readings --build $(BUILD) $(BENCH)
$(BUILD)/bench/replay: $(BUILD)/bench/replay.o $(call lib_of,server store io codec core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
.PHONY: bench-readings

#   make bench-alarms          the rate, delay and memory of alarms and republishing, and the syncs of hooks
bench-alarms: $(BUILD)/hearsay $(BUILD)/bench/generator
	bench/alarms --build $(BUILD) $(BENCH)
.PHONY: bench-alarms

#   make bench-hooks           the requests a second of a hook, and the memory of its backlog
bench-hooks: $(BUILD)/hearsay
	bench/hooks --build $(BUILD) $(BENCH)
.PHONY: bench-hooks

#   make bench-groups          the memory that a long backlog and a stuck message take
bench-groups: $(BUILD)/hearsay $(BUILD)/src/core/groups/tests
	bench/groups --build $(BUILD)

#   make bench-jetstream       brokers on NATS JetStream, beside clients of its own (tools/setup --nats)
$(BUILD)/bench/jetstream_load: $(BUILD)/bench/jetstream_load.o $(call lib_of,server io core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
bench-jetstream: $(BUILD)/hearsay $(BUILD)/bench/jetstream_load
	bench/jetstream --build $(BUILD) $(BENCH)
	bench/jetstream-sessions --build $(BUILD)
.PHONY: bench-jetstream

soak-load: $(BUILD)/hearsay
	bench/soak --build $(BUILD) $(SOAK)
soak:
	tools/soak --build $(BUILD) --time $(SOAK_T) $(PARTS)
.PHONY: soak bench-peers bench-access bench-sessions bench-groups bench-delete soak-load

#   make bench-check           instructions of fixed work beside bench/counts.tsv; 5 % more fails
#   make bench-check-record    takes those of now as the ones to come; commit bench/counts.tsv
$(BUILD)/bench/paths: $(BUILD)/bench/paths.o $(call lib_of,server store io codec llhttp core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
bench-check bench-check-record: $(BUILD)/bench/paths
	CC="$(CC)" bench/check --build $(BUILD) $(if $(filter %-record,$@),--record)
.PHONY: bench-check bench-check-record
#: make bench               measures this broker (docs/reference/BENCH.md)
#: make bench-peers         measures it beside other brokers
#: make bench-tail          what the slowest deliveries wait for
#: make bench-access        what TLS, logins and rules cost
#: make bench-sessions      MQTT clients that return at once
#: make bench-house         what the devices of a house cost a small disk
#: make bench-bridge        how fast a bridge is, and what its backlog and a hub take
#: make bench-delete        how fast a topic is deleted, and what that costs publishers
#: make bench-history       how fast ranges and series are read, and what that costs publishers
#: make bench-readings      the size and the speed of the statistics, beside InfluxDB and VictoriaMetrics
#: make bench-alarms        what alarms and republishing cost
#: make bench-hooks         how fast a hook posts, and what its backlog costs
#: make bench-groups        the memory that work groups take

#: make bench-jetstream     brokers on NATS JetStream, beside clients of its own
#: make bench-check         instructions of the hot paths against bench/counts.tsv
#: make soak T=8h           everything for a long time, with new random seeds
#: make soak-load           half an hour of load, in which nothing may grow
