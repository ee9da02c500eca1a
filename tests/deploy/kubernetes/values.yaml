# The values that every test starts from: small pods and short waits.
resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
nodeTimeout: 3000
preStopSeconds: 1
