# Three brokers on this machine: docker compose -f packaging/compose.yaml up
# They know each other by name, since Docker may give them other addresses at each start.
x-broker: &broker
  build: {context: .., dockerfile: packaging/Dockerfile}
  image: hearsay
  restart: unless-stopped

services:
  broker1:
    <<: *broker
    command: [--host, broker1, --join, "broker2:3000", --join, "broker3:3000"]
    ports: ["127.0.0.1:3000:3000", "127.0.0.1:1883:1883"]
    volumes: ["broker1:/data"]
  broker2:
    <<: *broker
    command: [--host, broker2, --join, "broker1:3000", --join, "broker3:3000"]
    ports: ["127.0.0.1:3001:3000"]
    volumes: ["broker2:/data"]
  broker3:
    <<: *broker
    command: [--host, broker3, --join, "broker1:3000", --join, "broker2:3000"]
    ports: ["127.0.0.1:3002:3000"]
    volumes: ["broker3:/data"]

volumes: {broker1: {}, broker2: {}, broker3: {}}
