# log_level: "loud" is not one of debug, info, warn, error
log_level: loud
