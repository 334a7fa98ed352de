# log_format: "xml" is not one of text, json
log_format: xml
