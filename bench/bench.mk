# bench.mk - the load generators; bench/server/run starts brokers and measures.
#   make bench                 prints a table
#   make bench BENCH='json'    only that question; bench/server/run lists them
BENCH ?=
include bench/tuned.mk
#   make soak-load SOAK="--seconds 60"   two brokers under steady load: nothing may grow (half an hour)
#   make soak T=30m PARTS="seeds chaos"  that, the simulator, the fuzzers, chaos and crashes (tools/soak)
SOAK  ?=
PARTS ?=
# The T of make fuzz has a default of its own.
SOAK_T = $(if $(filter command environment,$(firstword $(origin T))),$(T),30m)
$(addprefix $(BUILD)/bench/,peers/bare server/lagging peers/sink): %: %.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/load/mqtt_load: $(BUILD)/bench/load/mqtt_load.o $(call lib_of,load base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
DRIVERS = $(patsubst %.c,$(BUILD)/%.o,$(wildcard bench/load/driver*.c)) $(BUILD)/libload.a
$(BUILD)/bench/load/generator: $(BUILD)/bench/load/generator.o $(DRIVERS)
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/load/tests: $(DRIVERS)
$(BUILD)/bench/peers/append: $(BUILD)/bench/peers/append.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -o $@ $^ -lm
$(BUILD)/bench/peers/workers: $(BUILD)/bench/peers/workers.o $(BUILD)/libload.a
	$(CC) $(LDFLAGS) -pthread -o $@ $^ -lm
$(BUILD)/bench/peers/match: $(BUILD)/bench/peers/match.o $(BUILD)/libload.a $(call lib_of,core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
$(BUILD)/bench/store/history: $(BUILD)/bench/store/history.o $(call lib_of,store core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

$(BUILD)/bench/store/retain: $(BUILD)/bench/store/retain.o $(call lib_of,store core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)

bench: $(BUILD)/hearsay $(patsubst %,$(BUILD)/bench/%,load/generator store/history server/lagging store/retain)
	bench/server/run --build $(BUILD) $(BENCH)

#   make bench-peers           beside other brokers; ROUNDS and SECONDS from the environment
bench-peers: $(BUILD)/hearsay $(patsubst %,$(BUILD)/bench/%,load/generator load/mqtt_load peers/append peers/bare peers/sink store/history peers/match peers/workers)
	bench/peers/run --build $(BUILD) $(BENCH)

#   make bench-tail            what the slowest deliveries wait for; needs perf and root
bench-tail: $(BUILD)/hearsay $(BUILD)/bench/load/generator
	bench/server/tail --build $(BUILD) $(BENCH)
.PHONY: bench-tail

#   make bench-access          what TLS, logins and rules cost
bench-access: $(BUILD)/hearsay
	bench/security/access --build $(BUILD) $(BENCH)

#   make bench-sessions        MQTT clients that return at once, and what sessions cost between brokers
bench-sessions: $(BUILD)/hearsay
	bench/mqtt/sessions --build $(BUILD) $(BENCH)
	$(if $(BENCH),,bench/mqtt/fleets --build $(BUILD))

#   make bench-house           what the devices of a house cost a small disk; bench/store/house lists the questions
bench-house: $(BUILD)/hearsay $(BUILD)/bench/load/mqtt_load
	bench/store/house --build $(BUILD) $(BENCH)
.PHONY: bench-house

#   make bench-bridge          the rate of a bridge, the memory of its backlog, and a hub with 1,000
bench-bridge: $(BUILD)/hearsay $(BUILD)/bench/load/generator
	bench/bridge/run --build $(BUILD) $(BENCH)
.PHONY: bench-bridge

#   make bench-delete          deleting one of 200 topics from 10 million messages
bench-delete: $(BUILD)/hearsay
	bench/store/delete --build $(BUILD)

#   make bench-results         the memory that a million expired results leave behind
bench-results: $(BUILD)/hearsay
	bench/store/results --build $(BUILD) $(BENCH)
.PHONY: bench-results

#   make bench-history         the last messages, ranges and series among 10 million messages
bench-history: $(BUILD)/hearsay $(BUILD)/bench/store/history
	bench/history/ranges --build $(BUILD)
.PHONY: bench-history

#   make bench-readings BENCH='years floods'   the statistics; bench/history/readings --help lists the parts
bench-readings: $(BUILD)/hearsay $(BUILD)/bench/history/replay
	bench/history/readings --build $(BUILD) $(BENCH)
$(BUILD)/bench/history/replay: $(BUILD)/bench/history/replay.o $(call lib_of,server store io codec core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
.PHONY: bench-readings

#   make bench-alarms          the rate, delay and memory of alarms and republishing, and the syncs of hooks
bench-alarms: $(BUILD)/hearsay $(BUILD)/bench/load/generator
	bench/automation/alarms --build $(BUILD) $(BENCH)
.PHONY: bench-alarms

#   make bench-hooks           the requests a second of a hook, and the memory of its backlog
bench-hooks: $(BUILD)/hearsay
	bench/automation/hooks --build $(BUILD) $(BENCH)
.PHONY: bench-hooks

#   make bench-groups          the memory that a long backlog and a stuck message take, and the time for a page of jobs
bench-groups: $(BUILD)/hearsay $(BUILD)/src/core/groups/tests
	bench/groups/run --build $(BUILD)
	bench/groups/pages --build $(BUILD)

#: make bench-clients       the clients for JavaScript and Python, beside nats.js and redis-py
.PHONY: bench-clients
bench-clients: $(BUILD)/hearsay
	BROKER_BIN=$< bench/clients/run $(BENCH)

#: make bench-socket-io     Socket.IO's broadcasts, beside its adapter for Redis Streams
.PHONY: bench-socket-io
bench-socket-io: $(BUILD)/hearsay
	BROKER_BIN=$< bench/clients/socket-io $(BENCH)

#: make bench-celery        Celery on Hearsay, beside Celery on Redis
.PHONY: bench-celery
bench-celery: $(BUILD)/hearsay
	BROKER_BIN=$< bench/clients/beside-celery $(BENCH)

#   make bench-jetstream       brokers on NATS JetStream, beside clients of its own (tools/setup --nats)
$(BUILD)/bench/jetstream/jetstream_load: $(BUILD)/bench/jetstream/jetstream_load.o $(call lib_of,server io core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
bench-jetstream: $(BUILD)/hearsay $(BUILD)/bench/jetstream/jetstream_load
	bench/jetstream/run --build $(BUILD) $(BENCH)
	bench/jetstream/sessions --build $(BUILD)
.PHONY: bench-jetstream

#   make bench-goals           the end-to-end tests that have a goal in seconds, one at a time
bench-goals: all
	SPEED_GOALS=1 BROKER_BIN=$(BUILD)/hearsay /usr/bin/python3 -m pytest -qs -p no:cacheprovider tests/e2e $(BENCH)
.PHONY: bench-goals

soak-load: $(BUILD)/hearsay
	bench/server/soak --build $(BUILD) $(SOAK)
soak:
	tools/soak --build $(BUILD) --time $(SOAK_T) $(PARTS)
.PHONY: soak bench-peers bench-access bench-sessions bench-groups bench-delete soak-load

#   make bench-check           instructions of fixed work beside bench/instructions/counts.tsv; 5 % more fails
#   make bench-check-record    takes those of now as the ones to come; commit bench/instructions/counts.tsv
$(BUILD)/bench/instructions/paths: $(BUILD)/bench/instructions/paths.o $(call lib_of,server store io codec llhttp core base)
	$(CC) $(LDFLAGS) -o $@ $^ $(LIBS)
bench-check bench-check-record: $(BUILD)/bench/instructions/paths
	CC="$(CC)" bench/instructions/check --build $(BUILD) $(if $(filter %-record,$@),--record)
.PHONY: bench-check bench-check-record
#: make bench               measures this broker (docs/reference/BENCH.md)
#: make bench-peers         measures it beside other brokers
#: make bench-tail          what the slowest deliveries wait for
#: make bench-access        what TLS, logins and rules cost
#: make bench-sessions      MQTT clients that return at once
#: make bench-house         what the devices of a house cost a small disk
#: make bench-bridge        how fast a bridge is, and what its backlog and a hub take
#: make bench-delete        how fast a topic is deleted, and what that costs publishers
#: make bench-results       the memory that a million expired results leave behind
#: make bench-history       how fast ranges and series are read, and what that costs publishers
#: make bench-readings      the size and the speed of the statistics, beside InfluxDB and VictoriaMetrics
#: make bench-alarms        what alarms and republishing cost
#: make bench-hooks         how fast a hook posts, and what its backlog costs
#: make bench-groups        the memory that work groups take, and the time for a page of jobs

#: make bench-jetstream     brokers on NATS JetStream, beside clients of its own
#: make bench-goals         goals in seconds, such as 5 ms for a turn of the loop
#: make bench-check         instructions of the hot paths against bench/instructions/counts.tsv
#: make soak T=8h           everything for a long time, with new random seeds
#: make soak-load           half an hour of load, in which nothing may grow
