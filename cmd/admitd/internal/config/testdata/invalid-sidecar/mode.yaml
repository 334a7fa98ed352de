# socket_mode: "rw" is not an octal mode from 0000 to 0777
socket_mode: rw
