# log_level: "chatty" is not one of debug, info, warn, error
log_level: chatty
