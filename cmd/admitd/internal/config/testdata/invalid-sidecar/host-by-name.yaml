# listen: "build-7:7423" is not a loopback address
listen: build-7:7423
