# grace: is -1s, must be from 0s to 10m0s
grace: -1s
