# Three brokers in Kubernetes with the folder of `hearsay init --container`, from the secret "hearsay": docs/operation/INSTALL.md.
apiVersion: v1
kind: Service
metadata: {name: hearsay}
spec:
  clusterIP: None
  publishNotReadyAddresses: true        # brokers have to find each other before they are ready
  selector: {app: hearsay}
  ports: [{port: 3000}]
---
# For clients: it leads to brokers that are ready.
apiVersion: v1
kind: Service
metadata: {name: hearsay-ready}
spec:
  selector: {app: hearsay}
  ports: [{name: main, port: 3000}, {name: mqtt, port: 1883}, {name: mqtts, port: 8883}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: hearsay}
spec:
  serviceName: hearsay
  replicas: 3
  podManagementPolicy: Parallel          # a broker that finds no other one is ready only after 10 s
  selector: {matchLabels: {app: hearsay}}
  template:
    metadata: {labels: {app: hearsay}}
    spec:
      securityContext: {runAsNonRoot: true, fsGroup: 3000}
      initContainers:
      # Only the first broker starts with the users from the secret.  The others get them from the cluster.
      - name: unpack
        image: registry.example.org/hearsay
        command:
        - sh
        - -ec
        - |
          mkdir -p /conf/broker
          tar -xzf /secret/broker.tgz -C /conf/broker
          if [ "$POD_NAME" = hearsay-0 ] && [ ! -e /data/broker.db ] && [ -e /conf/broker/data/broker.db ]; then
            hearsay restore --data /data /conf/broker/data/broker.db
          fi
          rm -rf /conf/broker/data
        env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        volumeMounts: [{name: secret, mountPath: /secret}, {name: conf, mountPath: /conf}, {name: data, mountPath: /data}]
      containers:
      - name: broker
        image: registry.example.org/hearsay  # of packaging/Dockerfile
        workingDir: /conf/broker
        args: [--config, hearsay.conf,
               --host, $(POD_NAME).hearsay, --join, "hearsay-0.hearsay:3000", --join, "hearsay-1.hearsay:3000",
               --allowed-hosts, "hearsay,hearsay-ready,hearsay.$(NAMESPACE),hearsay-ready.$(NAMESPACE),*.hearsay,*.hearsay.$(NAMESPACE),*.svc,*.svc.cluster.local"]
        env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        readinessProbe: {httpGet: {path: /readyz, port: 3000}}
        livenessProbe: {httpGet: {path: /healthz, port: 3000}}
        volumeMounts: [{name: conf, mountPath: /conf}, {name: data, mountPath: /data}]
      volumes:
      - {name: secret, secret: {secretName: hearsay, defaultMode: 0440}}
      - {name: conf, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
