# line 2: unknown key lisen
lisen: 127.0.0.1:7423
