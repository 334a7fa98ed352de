# listen: "0.0.0.0:7423" is not a loopback address
listen: 0.0.0.0:7423
