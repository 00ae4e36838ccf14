# A broker in a container: docker build -t hearsay -f packaging/Dockerfile .     See docs/operation/INSTALL.md.
FROM debian:12 AS build
WORKDIR /src
COPY . .
RUN tools/setup && apt-get install -y --no-install-recommends libnats-dev && make -s -j4 NATS=1 LIBCURL=1

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends libuv1 libsqlite3-0 libwslay1 libpcre2-8-0 libssl3 \
    libcurl4 libnats3.4 ca-certificates tzdata \
    && rm -rf /var/lib/apt/lists/* && install -d -m 750 -o 3000 -g 3000 /data
COPY --from=build /src/build/hearsay /usr/local/bin/
# A number, since Kubernetes does not know who a name is.  A volume from an image that ran as root needs
# `chown -R 3000:3000` once.
USER 3000:3000
VOLUME /data
EXPOSE 3000 1883
# HEARSAY_LISTEN would override the `listen` of a configuration file, whereas this gives way to it.
ENV HEARSAY_DEFAULT_LISTEN=1883
ENTRYPOINT ["hearsay", "broker", "--data", "/data", "--bind", "0.0.0.0", "--allowed-hosts", "localhost"]
# Not /readyz: a broker that still catches up must not be restarted.
HEALTHCHECK CMD ["hearsay", "health", "--host", "127.0.0.1"]
