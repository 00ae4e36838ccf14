# A broker in a container: docker build -t hearsay -f packaging/Dockerfile .     See docs/operation/INSTALL.md.
FROM debian:12 AS build
WORKDIR /src
COPY . .
RUN tools/setup && make -s -j4

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends libuv1 libsqlite3-0 libinih1 libwslay1 libssl3 wget \
    libcurl4 ca-certificates \
    && rm -rf /var/lib/apt/lists/* && install -d -m 750 -o 3000 -g 3000 /data
COPY --from=build /src/build/hearsay /usr/local/bin/
# A number, since Kubernetes does not know who a name is.  A volume from an image that ran as root needs
# `chown -R 3000:3000` once.
USER 3000:3000
VOLUME /data
EXPOSE 3000
ENTRYPOINT ["hearsay", "broker", "--data", "/data", "--bind", "0.0.0.0", "--allowed-hosts", "localhost"]
# Not /readyz: a broker that still catches up must not be restarted.
HEALTHCHECK CMD ["wget", "-q", "--spider", "http://localhost:3000/healthz"]
