# The client is Postern's image with the machine's programs, because no registry is available to provide curl.
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  containers:
    - name: client
      image: postern:latest
      imagePullPolicy: Never
      command: [/usr/bin/sleep, infinity]
      env:
        - {name: AWS_ENDPOINT_URL, value: "https://postern-api.postern:4780"}
        - {name: AWS_CA_BUNDLE, value: /client/ca.pem}
        - {name: AWS_SHARED_CREDENTIALS_FILE, value: /client/credentials}
      volumeMounts:
        - {name: client, mountPath: /client}
        - {name: usr, mountPath: /usr, readOnly: true}
        - {name: lib, mountPath: /lib, readOnly: true}
        - {name: lib64, mountPath: /lib64, readOnly: true}
  volumes:
    - {name: client, secret: {secretName: client}}
    - {name: usr, hostPath: {path: /usr}}
    - {name: lib, hostPath: {path: /lib}}
    - {name: lib64, hostPath: {path: /lib64}}
