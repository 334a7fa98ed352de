# upstream: 127.0.0.1:7423 is the sidecar itself
listen: 127.0.0.1:7423
upstream: [127.0.0.1:7423]
