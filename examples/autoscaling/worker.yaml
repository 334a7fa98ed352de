apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-worker
spec:
  # No replicas field: the autoscaler sets it.
  selector:
    matchLabels: {app: mail-worker}
  template:
    metadata:
      labels: {app: mail-worker}
    spec:
      # Longer than --max-hold, so a pod that is scaled down finishes its jobs.
      terminationGracePeriodSeconds: 630
      containers:
        - name: worker
          image: registry.example.com/mail-worker:1
          command: [admitctl, work, mail, --graceful, --concurrency=4, --max-hold=10m, --, send-mail]
          env:
            - {name: ADMIT_ADDR, value: "admit.prod.svc:7420"}
            - {name: ADMIT_CA_CERT, value: /etc/admit/ca.crt}
            - {name: ADMIT_TOKEN_FILE, value: /etc/admit/token}
          volumeMounts:
            - {name: admit, mountPath: /etc/admit, readOnly: true}
      volumes:
        - name: admit
          secret: {secretName: mail-worker}
