# line 3: expected the end of the file, got another document
log_level: info
---
log_level: warn
