# line 2: bootstrap_expect: a leading zero can mean octal; write 10 or 8
bootstrap_expect: 010
